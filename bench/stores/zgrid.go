// SPDX-License-Identifier: MPL-2.0

package main

import (
	"strings"

	"zgrid"
)

type zgridStore struct{ entries *zgrid.Map[string] }

func connectZgrid(addresses []string) (store, error) {
	grid, err := zgrid.Connect(background, "zgrid://"+strings.Join(addresses, ","))
	if err != nil {
		return nil, err
	}
	return zgridStore{zgrid.MapOf[string](grid, name)}, nil
}

func (s zgridStore) write(key, value string) error { return s.entries.Set(background, key, value) }

func (s zgridStore) read(key string) (string, error) { return s.entries.Get(background, key) }

func (s zgridStore) beginSwaps(key, first string) (swap, error) {
	if err := s.write(key, first); err != nil {
		return nil, err
	}
	_, version, err := s.entries.Entry(background, key)
	return func(value string) (err error) {
		version, err = s.entries.Replace(background, key, value, zgrid.Version(version))
		return err
	}, err
}
