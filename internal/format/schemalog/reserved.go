package schemalog

// ReservedRecord returns the record after which a context assigns only ids above last. It retires that id
// without naming a schema, which release 0.4.0 understands too.
func ReservedRecord(context string, last int32) Record {
	key := Key{Type: TypeNoop, Context: context, RetiredID: last}
	return Record{key.Encode(), Marshal(Retired{Format: 1})}
}

// IsReservation reports whether r is the value of a ReservedRecord.
func (r *Retired) IsReservation() bool { return r.Format > 0 && r.Digest == "" }
