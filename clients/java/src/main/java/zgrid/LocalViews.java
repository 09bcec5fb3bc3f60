//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.AbstractCollection;
import java.util.AbstractSet;
import java.util.Collection;
import java.util.Iterator;
import java.util.Map;
import java.util.Set;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Function;

/** The collection views of the maps that live in this process, and that other threads may change at any time. */
final class LocalViews {
    private LocalViews() {
    }

    /** Looks up a key of any type, as Map's queries do. One that the codec rejects is absent. */
    @SuppressWarnings("unchecked") // The codec checks the type.
    static <K, T> T find(Trie<T> trie, Codec<K> codec, Object key) {
        if (key == null) return null;
        try {
            return trie.get(Operations.encode(codec, (K) key));
        } catch (ZgridException.CodecError invalid) {
            return null;
        }
    }

    static <K, V> Set<Map.Entry<K, V>> entries(Map<K, V> map, Iterable<Map.Entry<K, V>> source) {
        return new View<>(map, source);
    }

    static <K, V> Set<K> keys(Map<K, V> map) {
        return new View<>(map, () -> convert(map, Map.Entry::getKey)) {
            @Override
            public boolean contains(Object key) {
                return map.containsKey(key);
            }

            @Override
            public boolean remove(Object key) {
                boolean existed = map.containsKey(key);
                if (existed) map.remove(key);
                return existed;
            }

            @Override
            public boolean removeAll(Collection<?> keys) {
                boolean changed = false;
                for (Object key : keys) changed |= remove(key);
                return changed;
            }
        };
    }

    static <K, V> Collection<V> values(Map<K, V> map) {
        return new AbstractCollection<>() {
            @Override
            public int size() {
                return map.size();
            }

            @Override
            public void clear() {
                map.clear();
            }

            @Override
            public Iterator<V> iterator() {
                return convert(map, Map.Entry::getValue);
            }

            @Override
            public Spliterator<V> spliterator() {
                return unsized(iterator());
            }
        };
    }

    private static <K, V, T> Iterator<T> convert(Map<K, V> map, Function<Map.Entry<K, V>, T> part) {
        Iterator<Map.Entry<K, V>> entries = map.entrySet().iterator();
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return entries.hasNext();
            }

            @Override
            public T next() {
                return part.apply(entries.next());
            }

            @Override
            public void remove() {
                entries.remove();
            }
        };
    }

    /** The default spliterator promises an exact size, so a stream would fail if the map changed as it began. */
    private static <T> Spliterator<T> unsized(Iterator<T> iterator) {
        return Spliterators.spliteratorUnknownSize(iterator, Spliterator.CONCURRENT);
    }

    private static class View<T> extends AbstractSet<T> {
        private final Map<?, ?> owner;
        private final Iterable<T> source;

        View(Map<?, ?> owner, Iterable<T> source) {
            this.owner = owner;
            this.source = source;
        }

        @Override
        public int size() {
            return owner.size();
        }

        @Override
        public void clear() {
            owner.clear();
        }

        @Override
        public Iterator<T> iterator() {
            return source.iterator();
        }

        @Override
        public Spliterator<T> spliterator() {
            return unsized(iterator());
        }
    }
}
