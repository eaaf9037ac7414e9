using System.Runtime.InteropServices;
using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Log;

/// <summary>The entries in memory are released, replaced and reused correctly.</summary>
public sealed class EntryMemoryTests
{
    [Fact]
    public void A_lower_limit_evicts_entries_at_once()
    {
        Script group = new();
        group.Run("nodes 1", "elect 1", "propose 1 a");
        group[1].Limit(new EntryLimits(WindowBytes: 0, ApplyBytes: 1, UnwrittenBytes: 1));
        Assert.Equal(0, group[1].HeldBytes);
    }

    [Fact]
    public void A_leader_reuses_its_buffers_if_each_Ready_is_returned()
    {
        const int Entries = 10_000;
        Script group = new();
        group.Run("nodes 2 audit=off window=32768", "elect 1");
        (RaftCore leader, MessageHeader header) = (group[1], group[2].Protocol.HeaderTo(new NodeId(1)));
        HashSet<Entry[]?> buffers = [];
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int request = 1; request <= Entries; request++)
        {
            LogIndex index = leader.Propose(request, default).Position.Index;
            Ready ready = leader.TakeReady();
            buffers.Add(MemoryMarshal.TryGetArray(ready.Persist!.Entries, out ArraySegment<Entry> slice) ? slice.Array : null);
            leader.Persisted(ready.Number);
            leader.Applied(leader.Commit);
            leader.Return(ready);
            leader.Receive(new AppendResponse { Header = header, Match = index });
        }

        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / Entries, 0, 512);
        Assert.InRange(buffers.Count, 1, 20);
    }

    [Fact]
    public void A_truncation_at_the_start_of_a_chunk_drops_the_chunk()
    {
        RaftLog log = Filled(EntryChunk.EntriesMax + 1);
        log.TruncateFrom(log.LastIndex);
        log.CheckInvariants();
        Assert.Equal(EntryChunk.EntriesMax * Entry.OverheadBytes, log.BytesInMemory);
    }

    [Fact]
    public void A_snapshot_inside_unwritten_entries_becomes_the_base_and_the_rest_is_written_again()
    {
        (RaftLog log, Entry[] joined) = (Filled(3), []);
        log.TakeUnwritten(1, ref joined);
        log.MarkUnwrittenAfter(At(2));
        log.OnPersisted(1);
        Assert.Equal((At(2), new LogIndex(2)), (log.Base, log.DurableIndex));
        Assert.Equal(At(3), Assert.Single(log.TakeUnwritten(2, ref joined).Entries.ToArray()).Position);
    }

    private static LogPosition At(long index) => new(new Term(1), new LogIndex(index));

    private static RaftLog Filled(int entries)
    {
        RaftLog log = new(new RaftRestore { Configuration = Configuration.Of(1) });
        for (int index = 1; index <= entries; index++)
            log.Append(new Entry(At(index), EntryKind.Command, default), new EntryChunkPool(1));
        return log;
    }
}
