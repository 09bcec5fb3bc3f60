// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const keyFileMax = 65536

var (
	userPattern   = regexp.MustCompile(`^[\w.@-]{1,64}$`)
	secretPattern = regexp.MustCompile(`^[0-9a-fA-F]{64}$`)
)

// ConnectOptions are for ConnectWith. Those that are not empty override the URL options key, ca, cert, cert_key and cluster.
type ConnectOptions struct {
	KeyFile     string // A zgrid key file. It turns TLS on, and supplies the user, the secret and the default servers
	CAFile      string // The PEM certificates to trust
	CertFile    string // A PEM client certificate, and its private key unless CertKeyFile is given
	CertKeyFile string // The unencrypted PEM private key of the client certificate
	Cluster     string // The cluster.name that the servers must have
	Lazy        bool   // ConnectWith does not wait for a server, and the first call connects
}

// settingsOf combines the URL, the program's options, the environment and the key file.
func settingsOf(url string, files ConnectOptions) (endpoints []string, options map[string]string, err error) {
	url = strings.TrimSpace(url)
	named, defaultKey := cmp.Or(url, strings.TrimSpace(os.Getenv("ZGRID_SERVER"))), os.Getenv("ZGRID_KEY")
	if named == "" {
		if files.KeyFile = cmp.Or(files.KeyFile, defaultKey); files.KeyFile == "" {
			named = "127.0.0.1"
		}
	}
	overrides := map[string]string{"key": files.KeyFile, "ca": files.CAFile, "cert": files.CertFile,
		"cert_key": files.CertKeyFile, "cluster": files.Cluster}
	maps.DeleteFunc(overrides, func(_, file string) bool { return file == "" })
	if endpoints, options, err = parseURL(named, overrides); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	keyFile := options["key"]
	if _, hasUser := options["user"]; !hasUser && (options["tls"] != "" || url == "" || len(endpoints) == 0) {
		keyFile = cmp.Or(keyFile, defaultKey)
	}
	if keyFile == "" {
		if len(endpoints) == 0 {
			err = fmt.Errorf("%w: the URL names no server; add a host, or a key file with ?key=FILE", ErrURL)
		}
		return endpoints, options, err
	}
	fields, err := readKeyFile(keyFile)
	if err != nil {
		return nil, nil, err
	}
	options["tls"], options["user"], options["password"] = "true", fields["user"], fields["secret"]
	options["key"] = keyFile
	beside := caBeside(keyFile)
	if _, err := os.Lstat(beside); !errors.Is(err, os.ErrNotExist) {
		options["ca"] = cmp.Or(options["ca"], beside)
	}
	if len(endpoints) == 0 {
		endpoints, err = serversOf(keyFile, fields["endpoints"])
	}
	return endpoints, options, err
}

func caBeside(keyFile string) string {
	return filepath.Join(filepath.Dir(keyFile), "tls.crt")
}

func readKeyFile(file string) (map[string]string, error) {
	data, err := readFile("key", file, keyFileMax)
	if err != nil {
		return nil, err
	}
	fields := map[string]string{}
	for at, line := range strings.Split(strings.TrimPrefix(string(data), "\uFEFF"), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' || words[0] == "server" {
			continue
		}
		if len(words) != 2 || !slices.Contains([]string{"user", "secret", "endpoints"}, words[0]) || fields[words[0]] != "" {
			return nil, fmt.Errorf("%s:%d: not a zgrid key file; create one with `zgrid keys user`", file, at+1)
		}
		fields[words[0]] = words[1]
	}
	damaged := "user"
	if userPattern.MatchString(fields["user"]) {
		if damaged = "secret"; secretPattern.MatchString(fields["secret"]) {
			return fields, nil
		}
	}
	return nil, fmt.Errorf("%s: the `%s` line is missing or damaged; copy the key file again", file, damaged)
}

func serversOf(file, endpoints string) ([]string, error) {
	hosts := slices.DeleteFunc(strings.Split(endpoints, ","), func(host string) bool {
		return host == "" || strings.HasPrefix(host, "ipc://")
	})
	if len(hosts) == 0 {
		return nil, fmt.Errorf("%s names no TCP server; add a host to the URL", file)
	}
	return parseHosts(strings.Join(hosts, ","), file)
}
