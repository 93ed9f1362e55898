package ztree

import "slices"

// Go's allocator rounds a size up to one of its classes, or above those to whole pages. That adds up to a
// quarter to a znode's data, which matters to a tree that fills most of the memory.

const pageBytes = 8192

// sizeClasses are the classes from 256 bytes on. NodeBytes covers the rounding of less.
var sizeClasses = []int{
	256, 288, 320, 352, 384, 416, 448, 480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792,
	2048, 2304, 2688, 3072, 3200, 3456, 4096, 4864, 5376, 6144, 6528, 6784, 6912, 8192, 9472, 9728, 10240,
	10880, 12288, 13568, 14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
}

// paddingOf returns what the allocator adds to data of a size.
func paddingOf(size int) int64 {
	if size <= sizeClasses[0] {
		return 0
	}
	if i, _ := slices.BinarySearch(sizeClasses, size); i < len(sizeClasses) {
		return int64(sizeClasses[i] - size)
	}
	return int64((pageBytes - size%pageBytes) % pageBytes)
}

// countData adds a znode's data to the totals if delta is 1, and subtracts it if delta is -1.
func (t *Tree) countData(size uint32, delta int) {
	t.dataSize += int64(delta) * int64(size)
	t.padding += int64(delta) * paddingOf(int(size))
}

// mayShare reports whether the tree may keep the buffer of a request or transaction in place of a copy of
// its data. In a bounded tree, the rest of that buffer must fit into the padding, since nothing counts it.
func (t *Tree) mayShare(path string, data []byte) bool {
	const headerBytes = 64
	return t.cfg.MaxBytes == 0 || int64(len(path)+headerBytes) <= paddingOf(len(data))
}
