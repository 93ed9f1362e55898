// Package segscan reads the entries of a Kafka log segment in order, and tells batches from gaps, damage and
// a torn end. It changes no file and takes no lock. An entry is a batch, or a legacy message of format 0 or
// 1.
//
// # The rule
//
// No checksum covers a batch's base offset, length or magic byte, and gaps in the offsets are normal after
// compaction. So damage to these fields shows only beside the neighbouring entries. A Scanner accepts an
// entry if:
//
//  1. its header is valid, and all its bytes are present;
//  2. it starts at or after the end of the previous entry, and ends before the segment's limit;
//  3. it follows no gap, or the next entry does not overlap it;
//  4. it passes its checksum, where the Check asks for that.
//
// A lowered base offset breaks the second condition. A raised one leaves a gap, and breaks the second or the
// third. A scan thus stops before the damaged entry, and no reader has to take an entry back. Only a batch
// that damage has moved within a real gap goes unnoticed.
//
// Some damage looks like another kind. A batch that the disk has overwritten with a whole batch of the same
// size looks like a damaged base offset. A damaged length that ends where a later batch ends hides the
// batches in between, until its checksum is verified. A raised base offset of the last batch looks like a
// gap.
package segscan
