// SPDX-License-Identifier: MPL-2.0

package zgrid

// TxHash is a hash inside a transaction. Calls that return a result read the key and see the transaction's own writes.
// The others cause no conflict. All writes take effect at the commit, and if one fails, so does the transaction.
type TxHash[V any] struct{ txCollection[V] }

// In returns the hash as a transaction sees it.
func (h *Hash[V]) In(tx *Tx) TxHash[V] {
	return TxHash[V]{h.in(tx)}
}

func (h TxHash[V]) reader() *Hash[V] { return &Hash[V]{h.bound} }

// Get returns the value of a field, or ErrNotFound.
func (h TxHash[V]) Get(field string) (V, error) {
	return h.reader().Get(h.tx.ctx, field)
}

// GetMany returns the values of the fields that exist.
func (h TxHash[V]) GetMany(fields ...string) (map[string]V, error) {
	return h.reader().GetMany(h.tx.ctx, fields...)
}

// GetAll returns all fields and their values.
func (h TxHash[V]) GetAll() (map[string]V, error) {
	return h.reader().GetAll(h.tx.ctx)
}

// Set stores a value.
func (h TxHash[V]) Set(field string, value V) error {
	return h.write("HSET", field, element{value})
}

// SetIfAbsent stores a value unless the field exists.
func (h TxHash[V]) SetIfAbsent(field string, value V) error {
	return h.write("HSETNX", field, element{value})
}

// SetMany stores values.
func (h TxHash[V]) SetMany(values map[string]V) error {
	return h.write("HSET", fieldArguments(values)...)
}

// Delete removes fields.
func (h TxHash[V]) Delete(fields ...string) error {
	return h.write("HDEL", listOf(fields, asField)...)
}

// Has reports whether a field exists.
func (h TxHash[V]) Has(field string) (bool, error) {
	return h.reader().Has(h.tx.ctx, field)
}

// Len returns the number of fields.
func (h TxHash[V]) Len() (int64, error) {
	return h.reader().Len(h.tx.ctx)
}

// Fields returns the names of all fields.
func (h TxHash[V]) Fields() ([]string, error) {
	return h.reader().Fields(h.tx.ctx)
}

// Values returns the values of all fields.
func (h TxHash[V]) Values() ([]V, error) {
	return h.reader().Values(h.tx.ctx)
}

// Add adds to an integer field, which may be absent.
func (h TxHash[V]) Add(field string, amount int64) error {
	return h.write("HINCRBY", field, amount)
}

// AddFloat is Add for decimal numbers.
func (h TxHash[V]) AddFloat(field string, amount float64) error {
	return h.write("HINCRBYFLOAT", field, amount)
}
