// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const defaultPort = "3320"

var (
	urlOptions    = []string{"codec", "timeout", "ca", "key", "cert", "cert_key", "cluster"}
	schemePattern = regexp.MustCompile(`^\w+://`)
	hostPattern   = regexp.MustCompile(`^(?:tcp://)?(\[[0-9a-fA-F:.%\w]+\]|[\w.-]+)(?::(\d+))?$`)
	escapePattern = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
)

// parseURL returns the endpoints and options of zgrid://host,host:3321/?codec=json&timeout=2,
// zgrids://user:password@host/?ca=tls.crt or zgrids:///?key=app.key. It reads no files, and there may be no endpoints.
//
// Errors never quote the URL, because a typing error can put the password in any part of it.
func parseURL(given string, overrides map[string]string) (endpoints []string, options map[string]string, err error) {
	if !slices.Contains([]string{"", "zgrid://", "zgrids://", "tcp://"}, schemePattern.FindString(given)) {
		return nil, nil, errors.New("the URL must begin with zgrid:// or zgrids://")
	}
	options = map[string]string{}
	address, tls := strings.CutPrefix(given, "zgrids://")
	if tls {
		options["tls"] = "true"
	}
	hosts, query, _ := strings.Cut(strings.TrimPrefix(address, "zgrid://"), "?")
	if !strings.Contains(hosts, "tcp://") {
		var path string
		if hosts, path, _ = strings.Cut(hosts, "/"); path != "" {
			return nil, nil, errors.New("the URL must not have a path; select a map with MapOf, and write / in a password as %2F")
		}
	}
	if at := strings.LastIndex(hosts, "@"); at >= 0 {
		name, password, _ := strings.Cut(hosts[:at], ":")
		options["user"], options["password"], hosts = unescape(name), unescape(password), hosts[at+1:]
	}
	if err := parseQuery(query, options); err != nil {
		return nil, nil, err
	}
	maps.Copy(options, overrides)
	if options["key"] != "" {
		options["tls"] = "true"
	}
	if err := checkOptions(options); err != nil {
		return nil, nil, err
	}
	if hosts != "" {
		endpoints, err = parseHosts(hosts, "the URL")
	} else if len(options) == 0 {
		err = errors.New("the URL names no server; use zgrid://HOST")
	}
	return endpoints, options, err
}

// unescape leaves a percent sign that begins no escape as it is.
func unescape(word string) string {
	return escapePattern.ReplaceAllStringFunc(word, func(escape string) string {
		found, _ := url.PathUnescape(escape)
		return found
	})
}

func parseQuery(query string, options map[string]string) error {
	for _, pair := range strings.FieldsFunc(query, func(one rune) bool { return one == '&' }) {
		name, value, hasValue := strings.Cut(strings.ReplaceAll(pair, "+", " "), "=")
		if name = unescape(name); !slices.Contains(urlOptions, name) {
			shown := ""
			if hasValue && !strings.Contains(query, "@") {
				shown = fmt.Sprintf(" %q", name)
			}
			return fmt.Errorf("unknown option%s in the URL; valid options: %s", shown, strings.Join(urlOptions, ", "))
		}
		if value == "" {
			return fmt.Errorf("the %s option in the URL has no value", name)
		}
		options[name] = unescape(value)
	}
	return nil
}

func checkOptions(options map[string]string) error {
	_, hasUser := options["user"]
	plain := options["tls"] == ""
	seconds, err := strconv.ParseFloat(cmp.Or(options["timeout"], "5"), 64)
	switch {
	case err != nil || !(seconds > 0 && seconds < 1e9):
		return errors.New("the timeout option in the URL is not a positive number of seconds")
	case max(len(options["user"]), len(options["password"])) > 255:
		return errors.New("user name and password are limited to 255 bytes each")
	case len(options["cluster"]) > 64:
		return errors.New("a cluster name is limited to 64 bytes")
	case hasUser && options["key"] != "":
		return errors.New("give either a key file or a user and password, not both")
	case plain && hasUser:
		return errors.New("a password requires TLS; use zgrids://")
	case plain && options["ca"] != "":
		return errors.New("the ca option requires TLS; use zgrids://")
	case plain && options["cert"] != "":
		return errors.New("the cert option requires TLS; use zgrids://")
	case options["cert_key"] != "" && options["cert"] == "":
		return errors.New("the cert_key option requires the cert option")
	}
	return nil
}

// parseHosts turns a comma-separated list into endpoints of the form tcp://host:port. source names the list in errors.
func parseHosts(hosts, source string) (endpoints []string, err error) {
	for at, host := range strings.Split(hosts, ",") {
		port := 0
		parts := hostPattern.FindStringSubmatch(strings.TrimSpace(host))
		if parts != nil {
			port, _ = strconv.Atoi(cmp.Or(parts[2], defaultPort))
		}
		if port < 1 || port > 65535 {
			return nil, fmt.Errorf("server %d in %s is not a valid host or host:port", at+1, source)
		}
		endpoints = append(endpoints, fmt.Sprintf("tcp://%s:%d", parts[1], port))
	}
	return endpoints, nil
}

// addressOf is host:port of an endpoint.
func addressOf(endpoint string) string {
	return strings.TrimPrefix(endpoint, "tcp://")
}
