// SPDX-License-Identifier: MPL-2.0

package main

import (
	"errors"

	"github.com/redis/rueidis"
)

type rueidisClient struct{ cluster rueidis.Client }

func connectRueidis(addresses []string) (store, error) {
	cluster, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addresses, DisableCache: true})
	if err != nil {
		return nil, err
	}
	// rueidis would silently send everything to one server if that did not present itself as a cluster.
	if cluster.Mode() != rueidis.ClientModeCluster {
		cluster.Close()
		return nil, errors.New("the servers are not a cluster")
	}
	return newValkeyStore(rueidisClient{cluster}, addresses), nil
}

func (c rueidisClient) set(key, value, expected string) error {
	var set, await rueidis.Completed
	if expected == "" {
		set = c.cluster.B().Set().Key(key).Value(value).Build()
	} else {
		set = c.cluster.B().Set().Key(key).Value(value).Ifeq(expected).Build()
	}
	switch *wait {
	case "":
		return c.cluster.Do(background, set).Error()
	case "WAIT":
		await = c.cluster.B().Wait().Numreplicas(1).Timeout(0).Build()
	default:
		await = c.cluster.B().Waitaof().Numlocal(1).Numreplicas(1).Timeout(0).Build()
	}
	replies := c.cluster.DoMulti(background, set, await)
	return errors.Join(replies[0].Error(), replies[1].Error())
}

func (c rueidisClient) read(key string) (string, error) {
	return c.cluster.Do(background, c.cluster.B().Get().Key(key).Build()).ToString()
}
