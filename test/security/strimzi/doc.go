// Package strimzi tests Strimzi's OAuth settings with Strimzi's own Java libraries.
package strimzi
