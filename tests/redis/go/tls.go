//  tls: go-redis as a user inside TLS, while the certificate is replaced (check_redis_tls.py).
//  SPDX-License-Identifier: MPL-2.0

package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

// A client that trusts what the file has now
func trusting(address, password string) *redis.Client {
	roots := x509.NewCertPool()
	equal("certificates", roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("REDIS_CERTIFICATES")))), true)
	return redis.NewClient(&redis.Options{Addr: address, Username: "app", Password: password, PoolSize: 1, MaxRetries: -1,
		TLSConfig: &tls.Config{RootCAs: roots}})
}

func insideTLS(address string) {
	password := os.Getenv("REDIS_PASSWORD")
	before, stale := trusting(address, password), trusting(address, password)
	equal("SET", must(before.Set(none, "go", "1", 0).Result()), "OK")
	refused(before.FlushAll(none).Err(), "NOPERM")
	refused(trusting(address, "wrong").Ping(none).Err(), "WRONGPASS")
	fmt.Println("connected")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	equal("INCR", must(before.Incr(none, "go").Result()), int64(2))
	refused(stale.Ping(none).Err(), "certificate")
	equal("GET", must(trusting(address, password).Get(none, "go").Result()), "2")
	fmt.Println("done")
}
