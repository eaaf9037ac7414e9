using System.Security.Cryptography;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>Stores the snapshots of an object, and deletes the entries that they hold. Any replica may do either at any time.</summary>
/// <remarks>Calls throw <see cref="RaftKvException"/> as writes do. What they leave half done, the next snapshot clears away.</remarks>
internal sealed class SnapshotWriter(ObjectHost host, ObjectKeys keys)
{
    private const int ChunkBytesMax = 256 * 1024;
    private const int EntriesAtOnce = 1024;

    private volatile bool _hasLimitedHistory;
    private long? _storeBytes;

    /// <summary>
    /// An entry of this replica is being applied. At the first one the store counts as small or large: before, it may not have caught up, and by
    /// the first snapshot the application may have filled it.
    /// </summary>
    public void NoteOwnEntry() => _storeBytes ??= host.StoreBytesUsed();

    /// <summary>Stores the state of a checkpoint in place of the snapshot before it, unless a later one is there.</summary>
    /// <param name="checkpoint">The checkpoint's entry.</param>
    /// <param name="count">How many entries there have been, with that one.</param>
    /// <param name="state">The state there.</param>
    public async Task WriteAsync(KeyValue checkpoint, long count, ReadOnlyMemory<byte> state)
    {
        long revision = checkpoint.ModRevision;
        if (!_hasLimitedHistory && host.Node.Status.ActiveFormat.Machine >= MachineFormat.Second)
        {
            await host.LimitHistoryAsync(_storeBytes ?? host.StoreBytesUsed()).InPlace();
            _hasLimitedHistory = true;
        }
        int chunkBytes = Math.Min(ChunkBytesMax, host.PayloadBytesMax);
        for (int index = 0; index == 0 || (long)index * chunkBytes < state.Length; index++)
        {
            ReadOnlyMemory<byte> rest = state[(index * chunkBytes)..];
            byte[] key = keys.Chunk(revision, index);
            ReadOnlyMemory<byte> chunk =
                ObjectValue.Write(key, !host.KeepsOldValues, writer => writer.Bytes(rest.Span[..Math.Min(chunkBytes, rest.Length)]));
            await host.Proposer.RunAsync(PutCommand.Of(key, chunk, null), default).InPlace();
        }
        // What follows a write runs on the member's own threads, which must not be held up.
        await new ReadThread(host.Node, default);
        SnapshotHeader header = new() { Revision = revision, Count = count, Length = state.Length, Hash = SHA256.HashData(state.Span) };
        if (!await TryCommitAsync(checkpoint, header).InPlace())
            await TransactAsync(Transaction.Always(Operation.Delete(keys.ChunksOf(revision)))).InPlace();
    }

    /// <summary>Deletes the entries up to the revision of a snapshot that was stored.</summary>
    public async Task TruncateAsync(long revision)
    {
        for (KeyRange rest = keys.EntriesUpTo(revision); ;)
        {
            await new ReadThread(host.Node, default);
            IReadOnlyList<KeyValue> page = host.Reader.Page(rest, revision: 0, EntriesAtOnce, keysOnly: true).Items;
            if (page.Count == 0)
                return;
            KeyValue[] run = [.. page.SkipWhile(entry => entry.ModRevision > revision).TakeWhile(entry => entry.ModRevision <= revision)];
            rest = rest.After(run.Length == 0 ? page[^1].Key : run[^1].Key);
            if (run.Length == 0)
                continue;
            // A writer that is far behind may put a new entry among these at any moment.
            KeyRange held = KeyRange.Between(run[0].Key, rest.Start);
            await TransactAsync(Transaction.When(Compare.ModRevision(held).Less(revision + 1)).Then(Operation.Delete(held))).InPlace();
        }
    }

    // Each turn but the last is lost to an older snapshot, of which there are few. The checkpoint must be in the store as this replica saw it: not
    // deleted with its object, and not moved by a write that this member alone has missed.
    private async Task<bool> TryCommitAsync(KeyValue checkpoint, SnapshotHeader header)
    {
        Compare isSeenRight = Compare.ModRevision(KeyRange.Single(checkpoint.Key)).Equal(header.Revision);
        Compare hasChunks = Compare.Version(KeyRange.Single(keys.Chunk(header.Revision, 0))).Greater(0);
        for (KeyValue? present = host.Reader.Get(keys.Header.Start.Span); present is null || SnapshotHeader.Read(present).Revision < header.Revision;)
        {
            long known = present?.ModRevision ?? 0;
            TransactionResult result = await TransactAsync(Transaction.When(Compare.ModRevision(keys.Header).Equal(known), isSeenRight, hasChunks)
                .Then(Operation.Put(keys.Header.Start, header.Write(keys.Header.Start.Span)), Operation.Delete(keys.ChunksBefore(header.Revision)))
                .Else(Operation.Range(keys.Header))).InPlace();
            if (result.Succeeded)
                return true;
            present = ((RangeResult)result.Results[0]).Items is [var other] ? other : null;
            if ((present?.ModRevision ?? 0) == known)
                break;
        }
        return false;
    }

    private ValueTask<TransactionResult> TransactAsync(Transaction transaction) =>
        host.Proposer.RunAsync<TransactionResult>(Operation.Nested(transaction), default);
}
