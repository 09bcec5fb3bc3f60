//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Fields and their values under one key, from {@link GridMap#hash}.
 *
 * @param <K> the fields
 * @param <V> the values
 */
public final class GridHash<K, V> extends GridCollection<V> {
    private final Operations<K, V> map;

    GridHash(Operations<K, V> map, byte[] key) {
        super(map, key);
        this.map = map;
    }

    @Override
    public long size() {
        return number("HLEN");
    }

    /** The value of a field, or null if there is none. */
    public V get(K field) {
        return decode(call("HGET", map.key(field)));
    }

    /** The values of those fields that exist. */
    public Map<K, V> getAll(Collection<? extends K> fields) {
        List<K> names = new ArrayList<>(fields);
        List<V> values = names.isEmpty() ? List.of() : decodeAll(call("HMGET", names.stream().map(map::key).toArray()));
        return AsyncMap.join(names, values, new LinkedHashMap<>());
    }

    /** Whether a field exists. */
    public boolean containsKey(K field) {
        return number("HEXISTS", map.key(field)) > 0;
    }

    /** Stores a value, and returns whether the field is new. */
    public boolean set(K field, V value) {
        return number("HSET", map.key(field), encode(value)) > 0;
    }

    /** Stores a value unless the field exists, and returns whether it did. */
    public boolean setIfAbsent(K field, V value) {
        return number("HSETNX", map.key(field), encode(value)) > 0;
    }

    /** Stores several values, and returns the number of new fields. */
    public long putAll(Map<? extends K, ? extends V> entries) {
        return entries.isEmpty() ? 0 : number("HSET", encodeEntries(entries));
    }

    byte[] encodeField(K field) {
        return map.key(field);
    }

    Object[] encodeEntries(Map<? extends K, ? extends V> entries) {
        List<Object> words = new ArrayList<>();
        entries.forEach((field, value) -> Collections.addAll(words, map.key(field), encode(value)));
        return words.toArray();
    }

    /** Removes a field, and returns whether it existed. */
    public boolean delete(K field) {
        return number("HDEL", map.key(field)) > 0;
    }

    /** Removes several fields, and returns how many existed. */
    public long deleteAll(Collection<? extends K> fields) {
        return fields.isEmpty() ? 0 : number("HDEL", fields.stream().map(map::key).toArray());
    }

    /** Adds to a field that is absent or holds decimal text, and returns the sum. */
    public long add(K field, long amount) {
        return number("HINCRBY", map.key(field), amount);
    }

    /** Like {@link #add(Object, long)}, for fractions. */
    public double add(K field, double amount) {
        return Double.parseDouble(Operations.decode(Codec.TEXT, call("HINCRBYFLOAT", map.key(field), amount)));
    }

    /** A copy of all fields. */
    public List<K> keys() {
        return Arrays.stream((Object[]) call("HKEYS")).map(field -> Operations.decode(map.keys(), field)).toList();
    }

    /** A copy of all values. */
    public List<V> values() {
        return decodeAll(call("HVALS"));
    }

    /** A copy of the whole hash. */
    public Map<K, V> toMap() {
        Object[] words = (Object[]) call("HGETALL");
        Map<K, V> entries = new LinkedHashMap<>();
        for (int at = 0; at < words.length; at += 2)
            entries.put(Operations.decode(map.keys(), words[at]), decode(words[at + 1]));
        return entries;
    }
}
