package ztree

import "strings"

// ValidPath reports whether path is valid by Apache ZooKeeper's rules. A path starts with a slash and, except
// for the root, does not end with one. It has no empty, "." or ".." component, and no control character,
// surrogate, private-use character or character from U+FFF0 to U+FFFF. Because the rules apply to UTF-16
// units, every character above U+FFFF is invalid too.
func ValidPath(path string) bool {
	if path == "/" {
		return true
	}
	if path == "" || path[0] != '/' || path[len(path)-1] == '/' {
		return false
	}
	for rest, more := path[1:], true; more; {
		var name string
		name, rest, more = strings.Cut(rest, "/")
		if name == "" || name == "." || name == ".." {
			return false
		}
	}
	for _, c := range path {
		if invalidInPath(c) {
			return false
		}
	}
	return true
}

func invalidInPath(c rune) bool {
	isControl := c < 0x20 || (c >= 0x7f && c <= 0x9f)
	isSurrogateOrPrivate := c >= 0xd800 && c <= 0xf8ff
	isSpecialOrSupplementary := c >= 0xfff0
	return isControl || isSurrogateOrPrivate || isSpecialOrSupplementary
}

// canSplitPath reports whether path has a slash and no NUL. That is the only check before a request's parent
// is looked up.
func canSplitPath(path string) bool {
	return strings.IndexByte(path, '/') >= 0 && strings.IndexByte(path, 0) < 0
}
