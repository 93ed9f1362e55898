// Package setting declares the keys of server.properties that code reads, each with the type of its value.
// The getters of config.Scope take these types, so a misspelt name or a wrong getter does not compile.
//
// Defaults, ranges and descriptions are in the key tables of package config. To read another key, add a
// line to keys.go. The declarations are variables only because Go has no constant structs; never assign them.
package setting

import "time"

// Key is the name of a key. Converting a computed name to it allows asking whether that key is set, but not
// reading its value.
type Key string

// Name returns the key as it is written in server.properties.
func (k Key) Name() string { return string(k) }

func (k Key) String() string { return string(k) }

func (Key) kafka() {}

// The types of settings are structs, so that a string literal does not convert to them.
type (
	// Bool is true or false.
	Bool struct{ Key }
	// Int is an int or a short.
	Int struct{ Key }
	// Long is a long.
	Long struct{ Key }
	// Float is a double.
	Float struct{ Key }
	// String is a string, a class or a password.
	String struct{ Key }
	// List is a comma-separated list.
	List struct{ Key }
	// Millis is a time in milliseconds.
	Millis struct{ Key }
	// Seconds is a time in seconds.
	Seconds struct{ Key }
	// Minutes is a time in minutes.
	Minutes struct{ Key }
)

// Any is a setting of any type, or a Key.
type Any interface {
	Name() string
	kafka()
}

// Integer is a setting whose value is a whole number.
type Integer interface {
	Any
	integer()
}

func (Int) integer()     {}
func (Long) integer()    {}
func (Millis) integer()  {}
func (Seconds) integer() {}
func (Minutes) integer() {}

// Time is a setting that counts units of time.
type Time interface {
	Integer
	Unit() time.Duration
}

// Unit implements Time.
func (Millis) Unit() time.Duration { return time.Millisecond }

// Unit implements Time.
func (Seconds) Unit() time.Duration { return time.Second }

// Unit implements Time.
func (Minutes) Unit() time.Duration { return time.Minute }
