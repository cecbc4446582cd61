// This program runs the workload of ../workload.h on bbolt.
// Its arguments are NEW_FILE KEYS VALUE_BYTES stored|rebuilt.
package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
	"syscall"

	bolt "go.etcd.io/bbolt"
)

const batch, gets, scans = 1000, 50000, 10

var keyBuffer, bucketName = make([]byte, 16), []byte("b")

func require(ok bool) {
	if !ok {
		panic("an operation failed")
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func cpuMicroseconds() float64 {
	var usage syscall.Rusage
	require(syscall.Getrusage(syscall.RUSAGE_SELF, &usage) == nil)
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000
}

func measure(name string, count uint64, work func()) {
	start := cpuMicroseconds()
	work()
	fmt.Printf("%s\t%f\n", name, (cpuMicroseconds()-start)/float64(count))
}

func repeat(name string, count uint64, step func(uint64)) {
	measure(name, count, func() {
		for i := range count {
			step(i)
		}
	})
}

func mix(x uint64) uint64 {
	x = (x + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	return x ^ x>>32
}

func key(number uint64) []byte {
	binary.BigEndian.PutUint64(keyBuffer, number)
	return keyBuffer
}

func put(db *bolt.DB, value []byte, count, perCommit uint64, number func(uint64) uint64) {
	for i := uint64(0); i < count; i += perCommit {
		tx := must(db.Begin(true))
		bucket := must(tx.CreateBucketIfNotExists(bucketName))
		for j := range perCommit {
			require(bucket.Put(key(number(i+j)), value) == nil)
		}
		require(tx.Commit() == nil)
	}
}

func scan(bucket *bolt.Bucket) (sum uint64) {
	cursor := bucket.Cursor()
	for k, v := cursor.First(); k != nil; k, v = cursor.Next() {
		sum += uint64(v[0])
	}
	return sum
}

func read(db *bolt.DB, keys uint64) {
	tx := must(db.Begin(false))
	bucket := tx.Bucket(bucketName)
	require(scan(bucket) == keys)
	repeat("Sequential get", gets, func(i uint64) { require(bucket.Get(key(i % keys))[0] == 1) })
	repeat("Random get", gets, func(i uint64) { require(bucket.Get(key(mix(i) % keys))[0] == 1) })
	measure("Scan", scans*keys, func() {
		for range scans {
			require(scan(bucket) == keys)
		}
	})
	require(tx.Rollback() == nil)
	repeat("Transaction with one get", gets, func(i uint64) {
		tx := must(db.Begin(false))
		require(tx.Bucket(bucketName).Get(key(mix(i) % keys))[0] == 1 && tx.Rollback() == nil)
	})
}

func main() {
	path, keys, stored := os.Args[1], must(strconv.ParseUint(os.Args[2], 10, 64)), os.Args[4] == "stored"
	value := bytes.Repeat([]byte{1}, must(strconv.Atoi(os.Args[3])))
	open := func(sync bool) *bolt.DB {
		return must(bolt.Open(path, 0600, &bolt.Options{
			NoSync: !sync, NoGrowSync: !sync, NoFreelistSync: !stored, FreelistType: bolt.FreelistMapType}))
	}
	existing := func(i uint64) uint64 { return mix(i) % keys }

	db := open(false)
	measure("Random put", keys, func() { put(db, value, keys, batch, mix) })
	require(db.Close() == nil && os.Remove(path) == nil)

	db = open(false)
	measure("Sequential put", keys, func() { put(db, value, keys, batch, func(i uint64) uint64 { return i }) })
	read(db, keys)
	measure("Commit of one put, unsynced", 2000, func() { put(db, value, 2000, 1, existing) })
	require(db.Sync() == nil && db.Close() == nil)

	opens := uint64(3)
	if stored {
		opens = 100
	}
	repeat("Open and close", opens, func(uint64) { require(open(true).Close() == nil) })
	db = open(true)
	measure("Commit of one put, synced", 100, func() { put(db, value, 100, 1, existing) })
	bucket := must(db.Begin(true)).Bucket(bucketName)
	repeat("Remove the first key", keys/20, func(uint64) {
		cursor := bucket.Cursor()
		cursor.First()
		require(cursor.Delete() == nil)
	})
}
