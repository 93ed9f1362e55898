// Command responses sends the same requests to two Kafka brokers, and prints every field in which their
// replies differ. Both must be new. The first is the reference.
//
//	responses [-only NAME,...] [-v] HOST:PORT HOST:PORT
//
// Each line of requests/*.txt is one request: a mode, an API, and its fields by kmsg's names. A field that is
// left out has the protocol's default. The modes are:
//
//	once  in the newest version
//	each  in every version that both advertise
//	odd   in every version, and then again and again in the newest, each time with one field of it made odd
//	until in the newest version, again and again until neither answer has an error
//	keep  NAME FIELD: remembers what the last answers had in a field
//
// Of strings, "$Field" is what the last answer had in that field, "$NAME" what was kept, and $n within a string is
// another number each time. Bytes as an object are a record batch.
//
// What must differ is normalized first: ids, times, ports, folders, and the order of lists, which in Java
// often comes from a hash table. known.txt lists the intended differences.
package main
