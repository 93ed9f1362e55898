// Package wire serves Kafka's sockets: listeners, framing, request headers, connection limits, the memory
// budget, and replies that are sent in one write or straight from a file.
//
// A connection has one goroutine. It reads what has arrived in one call, handles every whole request in it,
// and answers all of them in one write. A handler that cannot answer yet returns. The connection then sends
// the earlier replies and waits for that one, which any goroutine may give, before it handles the next
// request. So replies keep the order of requests.
//
// Produce is the exception to that wait. Its handler appends at once and defers only the reply (see
// Request.Defer), so a connection's next batches replicate together with the earlier ones. The goroutine that
// moves the high watermark then writes the replies, still in order.
//
// An idle connection holds no buffer. budget.go bounds the memory of the others, admission.go decides which
// share of it a request uses, and deadline.go closes connections that hold it without making progress.
package wire
