// Package owner keeps a data directory usable by the broker's user when root has worked in it.
package owner
