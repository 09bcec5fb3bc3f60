// SPDX-License-Identifier: MPL-2.0

package main

import (
	"log"
	"maps"

	"zgrid"
)

type zgridClient struct {
	grid    *zgrid.Grid
	entries *zgrid.Map[string]
}

func connectZgrid(address string) client {
	grid, err := zgrid.Connect(background, "zgrid://"+address)
	check(err)
	return zgridClient{grid, zgrid.MapOf[string](grid, *mapName)}
}

func (c zgridClient) ping() {
	_, err := c.entries.Has(background, prefix)
	check(err)
}

func (c zgridClient) put(key, value string) { check(c.entries.Set(background, key, value)) }
func (c zgridClient) putAll(all rows)       { check(c.entries.SetMany(background, all)) }
func (c zgridClient) close()                { check(c.grid.Close()) }

func (c zgridClient) list() rows {
	found := rows{}
	for entry, err := range c.entries.All(background, "") {
		check(err)
		found[entry.Key] = entry.Value
	}
	return found
}

func (c zgridClient) own(all rows) func() {
	owned, err := c.entries.Own(prefix+"owner", zgrid.TTL(ttl))
	check(err)
	check(owned.WaitUp(background))
	stored, err := owned.Load(background, all)
	check(err)
	if !stored {
		log.Fatal("the owned rows were not stored")
	}
	return func() { check(owned.Close()) }
}

func (c zgridClient) follow(onChange func(key string)) table {
	var callback func(zgrid.TableChange[string])
	if onChange != nil {
		callback = func(change zgrid.TableChange[string]) {
			check(change.Err)
			onChange(change.Key)
		}
	}
	options := []zgrid.FollowOption{zgrid.MaxEntries(*rowCount)}
	if *workload == "owned" {
		options = append(options, zgrid.Rows)
	}
	local, err := c.entries.Follow(prefix, callback, options...)
	check(err)
	check(local.WaitSynced(background))
	return zgridTable{local}
}

type zgridTable struct{ *zgrid.Table[string] }

func (t zgridTable) size() int {
	count := t.Len()
	for _, hash := range t.Hashes() {
		count += hash.Len()
	}
	return count
}

func (t zgridTable) contents() rows {
	found := maps.Collect(t.All())
	for _, hash := range t.Hashes() {
		maps.Insert(found, hash.All())
	}
	return found
}
