// SPDX-License-Identifier: MPL-2.0

package main

import (
	"fmt"

	"github.com/olric-data/olric"
)

// olricStore is no swapper, because Olric cannot make a write depend on a value or a version.
type olricStore struct{ entries olric.DMap }

func connectOlric(addresses []string) (store, error) {
	client, err := olric.NewClusterClient(addresses)
	if err != nil {
		return nil, err
	}
	if err := checkRoutes(client); err != nil {
		client.Close(background)
		return nil, err
	}
	entries, err := client.NewDMap(name)
	return olricStore{entries}, err
}

// checkRoutes fails while partitions still list their previous owners, which Olric would involve in requests.
func checkRoutes(client *olric.ClusterClient) error {
	routes, err := client.RoutingTable(background)
	if err != nil {
		return err
	}
	primaries := map[string]bool{}
	for partition, route := range routes {
		if len(route.PrimaryOwners) != 1 || len(route.ReplicaOwners) != *replicas-1 {
			return fmt.Errorf("partition %d has the owners %v", partition, route)
		}
		primaries[route.PrimaryOwners[0]] = true
	}
	if len(primaries) != members {
		return fmt.Errorf("only %d members own partitions", len(primaries))
	}
	return nil
}

func (s olricStore) write(key, value string) error { return s.entries.Put(background, key, value) }

func (s olricStore) read(key string) (string, error) {
	reply, err := s.entries.Get(background, key)
	if err != nil {
		return "", err
	}
	return reply.String()
}
