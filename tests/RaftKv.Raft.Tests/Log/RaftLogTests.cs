using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Tests.Log;

/// <summary>Tests the in-memory log and its tracking of disk writes.</summary>
public sealed class RaftLogTests
{
    [Fact]
    public void An_entry_replaced_during_its_write_is_durable_only_after_the_second_write()
    {
        RaftLog log = NewLog();
        Append(log, 1, 3);
        Assert.Equal(3, TakeUnwritten(log, 1).Length);
        log.TruncateFrom(new LogIndex(2));
        Append(log, 2, 1);
        Assert.Equal(1, TakeUnwritten(log, 2).Length);
        log.OnPersisted(1);
        Assert.Equal(new LogIndex(1), log.DurableIndex);
        log.OnPersisted(2);
        Assert.Equal(new LogIndex(2), log.DurableIndex);
    }

    [Fact]
    public void A_slice_taken_before_a_truncation_keeps_its_entries()
    {
        RaftLog log = NewLog();
        Append(log, 1, 5);
        EntrySlice slice = log.Slice(new LogIndex(2), new LogIndex(5), long.MaxValue / 2);
        slice.Chunk!.Pin();
        log.TruncateFrom(new LogIndex(3));
        Append(log, 2, 5);
        Assert.All(slice.Entries.ToArray(), entry => Assert.Equal(new Term(1), entry.Term));
        Assert.Equal(new Term(2), log[new LogIndex(3)].Term);
    }

    [Fact]
    public void A_slice_respects_its_byte_limit_but_has_at_least_one_entry()
    {
        RaftLog log = NewLog();
        Append(log, 1, 10);
        int size = log[new LogIndex(1)].SizeBytes;
        Assert.Equal(1, log.Slice(new LogIndex(4), log.LastIndex, 1).Entries.Length);
        Assert.Equal(3, log.Slice(new LogIndex(4), log.LastIndex, 3 * size).Entries.Length);
        Assert.Equal(2, log.Slice(new LogIndex(4), log.LastIndex, 3 * size - 1).Entries.Length);
        Assert.Equal(7, log.Slice(new LogIndex(4), log.LastIndex, 100 * size).Entries.Length);
    }

    [Fact]
    public void The_window_evicts_only_entries_that_are_durable_and_no_longer_needed()
    {
        RaftLog log = NewLog();
        Append(log, 1, 3 * EntryChunk.EntriesMax);
        TakeUnwritten(log, 1);
        log.EvictDurableEntries(0, log.LastIndex);
        Assert.Equal(new LogIndex(1), log.FirstIndexInMemory);
        log.OnPersisted(1);
        log.EvictDurableEntries(0, new LogIndex(EntryChunk.EntriesMax));
        Assert.Equal(new LogIndex(EntryChunk.EntriesMax + 1), log.FirstIndexInMemory);
        log.EvictDurableEntries(0, log.LastIndex);
        Assert.False(log.IsInMemory(log.LastIndex));
        Assert.Equal(0, log.BytesInMemory);
    }

    [Fact]
    public void Uncommitted_bytes_include_entries_evicted_from_the_window()
    {
        RaftLog log = NewLog();
        Append(log, 1, 10);
        long bytes = log.UncommittedBytes;
        TakeUnwritten(log, 1);
        log.OnPersisted(1);
        log.EvictDurableEntries(0, log.LastIndex);
        Assert.Equal((0, bytes), (log.BytesInMemory, log.UncommittedBytes));
        log.OnCommitted(new LogIndex(5));
        Assert.Equal(bytes, log.UncommittedBytes);
        log.OnCommitted(log.LastIndex);
        Assert.Equal(0, log.UncommittedBytes);
    }

    [Fact]
    public void Large_entries_are_evicted_a_few_at_a_time()
    {
        RaftLog log = NewLog();
        log.SetInMemoryTargetBytes(4096);
        for (int i = 1; i <= 100; i++)
            log.Append(new Entry(new LogPosition(new Term(1), new LogIndex(i)), EntryKind.Command, new byte[10_000]), new EntryChunkPool(1));
        TakeUnwritten(log, 1);
        log.OnPersisted(1);
        log.EvictDurableEntries(100_000, log.LastIndex);
        Assert.InRange(log.BytesInMemory, 60_000, 100_000);
    }

    [Fact]
    public void Entries_that_span_chunks_are_written_as_one_batch()
    {
        RaftLog log = NewLog();
        Append(log, 1, EntryChunk.EntriesMax - 2);
        TakeUnwritten(log, 1);
        Append(log, 1, 2 * EntryChunk.EntriesMax);
        ReadOnlySpan<Entry> batch = TakeUnwritten(log, 2).Span;
        Assert.Equal(2 * EntryChunk.EntriesMax, batch.Length);
        for (int i = 0; i < batch.Length; i++)
            Assert.Equal(EntryChunk.EntriesMax - 1 + i, batch[i].Index.Value);
    }

    private static ReadOnlyMemory<Entry> TakeUnwritten(RaftLog log, long number)
    {
        Entry[] joined = [];
        return log.TakeUnwritten(number, ref joined).Entries;
    }

    private static RaftLog NewLog() => new(new RaftRestore { Configuration = Configuration.Of(1) });

    private static void Append(RaftLog log, long term, int count)
    {
        for (int i = 0; i < count; i++)
            log.Append(new Entry(new LogPosition(new Term(term), log.LastIndex.Next), EntryKind.Command, new byte[8]), new EntryChunkPool(1));
    }
}
