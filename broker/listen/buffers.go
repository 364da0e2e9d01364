package listen

// Buffers bound the memory that the kernel holds for a connection. It counts towards a container's limit, and by default a connection that
// is not read from, or whose client does not read, takes several megabytes. The zero value is unbounded.
type Buffers struct {
	// Receive is shared by all connections, for what their receive buffers grow by.
	Receive Pool
	// Unsent is how many written bytes may wait to be sent. Those in flight do not count, so that a distant client is not slowed down.
	Unsent int
}

// Pool is memory of which each user may hold as much as is left, as limits.Pool.
type Pool interface {
	Add(bytes int)
	Left() int
}
