// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pemMax      = 16 << 20
	rereadPause = time.Second
)

var errHandshake = errors.New("the TLS handshake failed")

var secretLike = regexp.MustCompile(`[0-9a-fA-F]{64}|\n|-----`)

// safety has a client's credentials and TLS settings, which it reads again after a failed handshake.
type safety struct {
	user   atomic.Pointer[user]
	config atomic.Pointer[tls.Config] // nil if connections are not encrypted
	names  *resolver

	keyFile, caFile, certFile, certKeyFile string // Absolute paths, or empty

	mutex     sync.Mutex // Held while the files are read again
	readAt    time.Time
	damagedCA int // The number of unusable certificates in the ca file that is in use
}

// safetyOf reads the files that the options name.
func safetyOf(options map[string]string) (*safety, error) {
	s := &safety{names: &resolver{names: map[string]*hostName{}}}
	if options["tls"] == "" {
		return s, nil
	}
	s.keyFile, s.caFile = absolute(options["key"]), absolute(options["ca"])
	s.certFile, s.certKeyFile = absolute(options["cert"]), absolute(options["cert_key"])
	if name, ok := options["user"]; ok {
		s.user.Store(&user{name, options["password"]})
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	var err error
	if s.caFile != "" {
		config.RootCAs, s.damagedCA, err = readCA(options["ca"])
	} else if s.keyFile != "" {
		s.caFile = absolute(caBeside(options["key"])) // It may appear later
	}
	if err == nil && s.certFile != "" {
		err = useCertificate(config, options["cert"], options["cert_key"])
	}
	s.config.Store(config)
	return s, err
}

// absolute differs from filepath.Abs in keeping "..", which means something else after a symbolic link.
func absolute(file string) string {
	directory, err := os.Getwd()
	if file == "" || filepath.IsAbs(file) || err != nil {
		return file
	}
	return directory + string(filepath.Separator) + file
}

func (s *safety) isEncrypted() bool { return s.config.Load() != nil }

// handshakeFailed reads the files again in the background, so that a slow disk delays nothing else.
func (s *safety) handshakeFailed() {
	if !s.isEncrypted() || !s.mutex.TryLock() {
		return
	}
	go func() {
		defer s.mutex.Unlock()
		if time.Since(s.readAt) >= rereadPause {
			s.readAt = time.Now()
			s.reread()
		}
	}()
}

// reread keeps the previous contents of each file that is missing or damaged, perhaps because it is being replaced.
func (s *safety) reread() {
	if isRegularFile(s.keyFile) {
		if fields, err := readKeyFile(s.keyFile); err == nil {
			s.user.Store(&user{fields["user"], fields["secret"]})
		}
	}
	config := s.config.Load().Clone()
	if isRegularFile(s.caFile) {
		if pool, damaged, err := readCA(s.caFile); err == nil && damaged <= s.damagedCA {
			config.RootCAs, s.damagedCA = pool, damaged
		}
	}
	if isRegularFile(s.certFile) && (s.certKeyFile == "" || isRegularFile(s.certKeyFile)) {
		useCertificate(config, s.certFile, s.certKeyFile) // An error leaves the configuration unchanged
	}
	s.config.Store(config)
}

// isRegularFile excludes pipes, because opening one again could block forever.
func isRegularFile(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular()
}

// readCA returns the certificates of a file, and the number of those that cannot be used.
func readCA(file string) (pool *x509.CertPool, damaged int, err error) {
	data, err := readFile("ca", file, pemMax)
	if err != nil {
		return nil, 0, err
	}
	pool, usable := x509.NewCertPool(), 0
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if pool.AppendCertsFromPEM(pem.EncodeToMemory(block)) {
			usable++
		}
	}
	if usable == 0 {
		return nil, 0, fmt.Errorf("the ca file %s has no valid PEM certificate", file)
	}
	return pool, bytes.Count(data, []byte("-----BEGIN CERTIFICATE")) - usable, nil
}

func useCertificate(config *tls.Config, file, keyFile string) error {
	own, err := readCertificate(file, keyFile)
	if err == nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	}
	return err
}

func readCertificate(file, keyFile string) (own tls.Certificate, err error) {
	chain, err := readFile("cert", file, pemMax)
	key := chain
	if err == nil && keyFile != "" {
		key, err = readFile("cert_key", keyFile, pemMax)
	}
	if err != nil {
		return own, err
	}
	if own, err = tls.X509KeyPair(chain, key); err != nil {
		return own, fmt.Errorf("cannot use the client certificate %s; it needs a matching, unencrypted PEM key in the same "+
			"file or in cert_key: %w", file, err)
	}
	return own, nil
}

// readFile reads the file that an option names. The error omits a name that looks like a secret passed by mistake.
func readFile(option, name string, limit int64) (data []byte, err error) {
	file, err := os.Open(name)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, limit+1))
	}
	if withName, ok := errors.AsType[*fs.PathError](err); ok && secretLike.MatchString(name) {
		err = withName.Err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the %s file: %w", option, err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("the %s file %s is larger than %d bytes; check its name", option, name, limit)
	}
	return data, nil
}

// dial connects to an endpoint.
func (s *safety) dial(ctx context.Context, endpoint string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addressOf(endpoint))
	if err != nil {
		return nil, err
	}
	conn, err := s.names.dial(ctx, host, port)
	if err != nil || !s.isEncrypted() {
		return conn, err
	}
	config := s.config.Load().Clone()
	config.ServerName = host
	encrypted := tls.Client(conn, config)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		conn.Close()
		s.handshakeFailed()
		return nil, fmt.Errorf("%w: %w", errHandshake, err)
	}
	return tlsConn{encrypted}, nil
}

// tlsConn closes without a TLS alert, because sending one to a dead server would block all calls for five seconds.
type tlsConn struct{ *tls.Conn }

func (c tlsConn) Close() error {
	return c.NetConn().Close()
}
