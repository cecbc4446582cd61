// This file stores what concurrent clients have seen, for the checks at the end.

package main

import (
	"slices"
	"sync"
)

// generationSize is the number of consecutive operations that share their keys. Small generations keep the checks fast.
const generationSize = 200

// A journal holds entries in numbered generations. Its methods may be called concurrently.
type journal[T any] struct {
	mutex       sync.Mutex
	lastID      int
	generations [][]T
}

// nextID returns the ID and the generation of a new operation.
func (j *journal[T]) nextID() (id, generation int) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	j.lastID++
	return j.lastID, j.lastID / generationSize
}

func (j *journal[T]) add(generation int, entry T) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	for len(j.generations) <= generation {
		j.generations = append(j.generations, nil)
	}
	j.generations[generation] = append(j.generations[generation], entry)
}

// entries returns a copy of one generation.
func (j *journal[T]) entries(generation int) []T {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	if generation >= len(j.generations) {
		return nil
	}
	return slices.Clone(j.generations[generation])
}

// all returns a copy of all generations.
func (j *journal[T]) all() []T {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return slices.Concat(j.generations...)
}
