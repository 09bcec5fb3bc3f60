// SPDX-License-Identifier: MPL-2.0

package main

import (
	"github.com/redis/go-redis/v9"
)

type goRedisClient struct{ cluster *redis.ClusterClient }

func connectGoRedis(addresses []string) (store, error) {
	// Each request occupies a connection, so the default pool of ten for each core would hold most tasks back.
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, PoolSize: max(*tasks, fillTasks)})
	if err := cluster.Ping(background).Err(); err != nil {
		cluster.Close()
		return nil, err
	}
	return newValkeyStore(goRedisClient{cluster}, addresses), nil
}

func (c goRedisClient) set(key, value, expected string) error {
	send := func(to redis.Cmdable) error {
		if expected == "" {
			return to.Set(background, key, value, 0).Err()
		}
		return to.SetIFEQ(background, key, value, expected, 0).Err()
	}
	if *wait == "" {
		return send(c.cluster)
	}
	// WAIT has no key, so the cluster client would send it to any node.
	primary, err := c.cluster.MasterForKey(background, key)
	if err != nil {
		return err
	}
	_, err = primary.Pipelined(background, func(pipeline redis.Pipeliner) error {
		if err := send(pipeline); err != nil {
			return err
		}
		if *wait == "WAIT" {
			return pipeline.Do(background, "WAIT", 1, 0).Err()
		}
		return pipeline.Do(background, "WAITAOF", 1, 1, 0).Err()
	})
	return err
}

func (c goRedisClient) read(key string) (string, error) {
	return c.cluster.Get(background, key).Result()
}
