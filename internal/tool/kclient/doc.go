// Package kclient builds the tools' Kafka clients. It gives a franz-go client the settings and defaults of
// Apache's Java producer, consumer and admin client.
package kclient
