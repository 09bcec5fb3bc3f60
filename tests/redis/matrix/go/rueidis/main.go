// The program for rueidis.
// SPDX-License-Identifier: MPL-2.0
package main

import (
	"context"
	"log"

	"github.com/redis/rueidis"

	"zgrid/tests/redis/matrix/steps"
)

func main() {
	ctx := context.Background()
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: steps.Addresses,
		Sentinel:    rueidis.SentinelOption{MasterSet: steps.Master},
	})
	if err != nil {
		log.Fatal(err)
	}
	steps.Run(func(pairs []string) error {
		command := client.B().Mset().KeyValue().KeyValue(pairs[0], pairs[1]).KeyValue(pairs[2], pairs[3])
		return client.Do(ctx, command.Build()).Error()
	}, func(keys []string) ([]any, error) {
		reply, err := client.Do(ctx, client.B().Mget().Key(keys...).Build()).ToAny()
		values, _ := reply.([]any)
		return values, err
	})
}
