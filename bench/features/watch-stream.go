// A watch stream with any number of watches.

package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A stream counts what a watch stream has received.
type stream struct {
	pb.Watch_WatchClient
	end                                 func()
	created, canceled, events, progress atomic.Int64
	changed                             chan error
}

func (r *run) stream(life context.Context) *stream {
	life, end := context.WithCancel(life)
	w := &stream{Watch_WatchClient: must(pb.NewWatchClient(r.conn).Watch(life)), end: end, changed: make(chan error, 1)}
	go func() {
		for {
			m, err := w.Recv()
			switch {
			case err != nil:
			case m.CancelReason != "":
				err = fmt.Errorf("%s", m.CancelReason)
			case m.Created:
				w.created.Add(1)
			case m.Canceled:
				w.canceled.Add(1)
			case len(m.Events) == 0:
				w.progress.Add(1)
			}
			if err != nil {
				select {
				case w.changed <- err:
				case <-time.After(time.Second):
				}
				close(w.changed)
				return
			}
			w.events.Add(int64(len(m.Events)))
			select {
			case w.changed <- nil:
			default:
			}
		}
	}()
	return w
}

func (w *stream) create(count int, q func(int) *pb.WatchCreateRequest) {
	each(count, 1, func(i int) {
		check(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: q(i)}}))
	})
	w.await(&w.created, count)
}

func (w *stream) cancel(id int) {
	check(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: int64(id)}}}))
}

func (w *stream) await(counter *atomic.Int64, count int) {
	for int(counter.Load()) < count {
		err, open := <-w.changed
		check(err)
		equal(open, true)
	}
}
