//go:build processes

package growth

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer/request"
)

// backups each add one record. A prune then removes the first, whose record has expired.
// The counters of a process do not show how often it lists the packs. TestGrowth_CommandsAfterAPrune in
// internal/transfer/backup counts that.
func backups(s *subject) []row {
	n := s.addNode("")
	n.createTopics(layout{partitions: 1}, "topic")
	folder := filepath.Join(s.Work, "store")
	store := "file://" + folder
	write, backUp := func() { n.produceOne("topic") }, s.tool("", "backup", "--to", store)
	write()
	backUp()
	afterFirst := time.Now().Add(time.Second) // --older-than takes whole seconds.
	n.deleteRecords("topic", 1)
	time.Sleep(3 * time.Second)
	for range s.size {
		write()
		backUp()
	}
	command := func(args ...string) func() {
		return func() {
			_, err := s.runTool(append([]string{"backup"}, append(args, "--from", store)...)...)
			s.must(err)
		}
	}
	countPacks := func() int {
		packs, err := os.ReadDir(filepath.Join(folder, "packs"))
		s.must(err)
		return len(packs)
	}
	prune := func() {
		before := countPacks()
		command("prune", "--older-than", fmt.Sprint(int(time.Since(afterFirst).Seconds()), "s"))()
		if countPacks() == before {
			s.must(fmt.Errorf("the prune has left all %d packs", before))
		}
	}
	return []row{
		one("one more", backUp, toolBytes).after(write),
		all("list", command("list"), toolBytes).exceptInFullForm(manifestHistory),
		all("prune", prune, toolBytes).once().exceptInFullForm(manifestHistory),
		all("list after the prune", command("list"), toolBytes, toolCPU).exceptInFullForm(manifestHistory),
		all("verify", command("verify"), toolBytes).once().exceptInFullForm(manifestHistory),
		one("first backup after the prune", backUp, toolBytes).after(write).once().
			exceptInFullForm(indexesAfterAPrune),
	}
}

// mirroredTopics have a group for each ten topics. A mirror has to ask the source about all of them.
func mirroredTopics(s *subject) []row {
	const topicsOfAGroup = 10
	source := s.addNode("")
	names := numberedNames("topic", s.size)
	source.createTopics(layout{partitions: 1}, names...)
	for _, topic := range names[:s.size/topicsOfAGroup] {
		source.produceOne(topic)
		s.coordinator(topic).commit(topic, topic, 1)
	}
	destination := s.newNode("destination", 1, nil, "")
	destination.ClusterID = "ZGVzdGluYXRpb24tb2YtaQ"
	s.must(os.RemoveAll(destination.Data), destination.Format())
	destination.start()
	mirror := s.NewProcess("mirror")
	s.must(mirror.Spawn(nil, s.Kalda, "mirror", "--topics", "topic-.*",
		"--source", source.Address(), "--bootstrap-server", destination.Address()))
	destination.call(request.Metadata(names...))
	lastGroup := names[s.size/topicsOfAGroup-1]
	destination.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: lastGroup})
	s.await(func() error {
		if len(destination.call(&kmsg.OffsetFetchRequest{Group: lastGroup}).(*kmsg.OffsetFetchResponse).Topics) == 0 {
			return fmt.Errorf("the mirror has not copied the group %s", lastGroup)
		}
		return nil
	})
	s.measured = mirror
	return []row{idle("an idle mirror", bytesRead, bytesWritten).onEverything()}
}
