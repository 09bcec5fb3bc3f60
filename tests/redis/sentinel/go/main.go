// Writes through Sentinel with go-redis. ../../sentinel_apps.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"log"
	"net"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"
)

func main() {
	var sentinels []string
	for _, host := range strings.Fields(os.Getenv("SENTINEL_HOSTS")) {
		sentinels = append(sentinels, net.JoinHostPort(host, os.Getenv("SENTINEL_PORT")))
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "mymaster",
		SentinelAddrs:    sentinels,
		Username:         "jobs",
		Password:         os.Getenv("SENTINEL_PASSWORD"),
		SentinelUsername: "jobs",
		SentinelPassword: os.Getenv("SENTINEL_PASSWORD"),
		TLSConfig:        &tls.Config{},
	})
	for numbers := bufio.NewScanner(os.Stdin); numbers.Scan(); {
		if err := client.SAdd(context.Background(), "go-redis", numbers.Text()).Err(); err != nil {
			log.Print(err)
			fmt.Println("failed")
		} else {
			fmt.Println("ok")
		}
	}
}
