using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>Stores the snapshots of an object, and deletes the entries that they cover. Any replica may do either at any time.</summary>
/// <remarks>Calls throw <see cref="RaftKvException"/> if a write fails.</remarks>
internal sealed class ObjectSnapshotWriter(ObjectHostServices host, ObjectKeyLayout keyLayout)
{
    private const int ChunkBytesMax = 256 * 1024;
    private const int EntriesPerPage = 1024;
    private const int CommitAttemptsMax = 16;

    // The smallest request limit at which a commit checks the entry count. With the longest object name, the check does not fit in the minimum
    // RequestBytesMax.
    private const int EntryCountCheckPayloadBytesMin = 1024;

    private readonly StoredObjectReader _reader = new(host.Reader, keyLayout);
    private volatile bool _isHistoryLimitConfigured;
    private long? _storeBytesAtFirstUse;

    /// <summary>
    /// Called when one of this replica's entries is applied. The first call records the store's size, which decides the default history limit. Before
    /// that, the store may not have caught up. Waiting until the first snapshot is too late, because the application may have filled the store by
    /// then.
    /// </summary>
    public void RecordStoreSizeAtFirstUse() => _storeBytesAtFirstUse ??= host.GetStoreBytesUsed();

    /// <summary>
    /// Whether the store has room for a snapshot in addition to the current one. Exceeding the quota would raise an alarm that blocks all writers.
    /// So the reserve counts only if they are blocked already.
    /// </summary>
    public bool HasRoomFor(SerializedState state) =>
        host.BytesUntilQuota + (host.Proposer.RefusesPuts ? host.ReserveBytesBeyondQuota : 0) > state.Length + (state.Length / 16);

    /// <summary>Stores a checkpoint's state as the new snapshot, unless a later snapshot exists.</summary>
    /// <param name="checkpointEntry">The checkpoint's entry.</param>
    /// <param name="header">The header to store.</param>
    /// <param name="state">The contents of the chunks.</param>
    /// <param name="appliedRevision">
    /// The revision up to which the state reflects the failure records. A command that is skipped later invalidates the snapshot.
    /// </param>
    /// <param name="validate">Receives the current header, and throws if the new snapshot must no longer replace it.</param>
    public async Task WriteAsync(
        KeyValue checkpointEntry, ObjectSnapshotHeader header, SerializedState state, long appliedRevision, Action<ObjectSnapshotHeader?> validate)
    {
        if (!_isHistoryLimitConfigured && MachineFormat.HasRecords(host.Node.Status.ActiveFormat.Machine))
        {
            await host.LimitHistoryAsync(_storeBytesAtFirstUse ?? host.GetStoreBytesUsed()).InPlace();
            _isHistoryLimitConfigured = true;
        }
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        bool isStored = false;
        try
        {
            await WriteChunksAsync(checkpointEntry, state).InPlace();
            isStored = await TryCommitAsync(checkpointEntry, header, appliedRevision, validate).InPlace();
        }
        finally
        {
            if (!isStored)
                await DeleteOrphanChunksAsync(header.CheckpointRevision, header.CheckpointRevision).InPlace();
        }
    }

    /// <summary>
    /// Deletes the chunks of the checkpoints in a revision range, except those of the current snapshot. A writer of those chunks then fails to
    /// commit.
    /// </summary>
    public async Task DeleteOrphanChunksAsync(long firstRevision, long lastRevision)
    {
        await new ReadThreadAwaitable(host.Node, default);
        ObjectSnapshotHeader? currentHeader = _reader.ReadSnapshotHeader();
        long snapshotRevision = currentHeader?.CheckpointRevision ?? 0;
        Operation[] deletions =
        [
            .. new[]
            {
                (First: firstRevision, Last: Math.Min(lastRevision, snapshotRevision - 1)),
                (First: Math.Max(firstRevision, snapshotRevision + 1), Last: lastRevision),
            }
                .Where(static revisionRange => revisionRange.First <= revisionRange.Last).Select(
                    revisionRange => Operation.Delete(keyLayout.ChunkKeysBetween(revisionRange.First, revisionRange.Last))),
        ];
        if (deletions.Length > 0)
        {
            await host.TransactAsync(
                Transaction.When(Compare.ModRevision(keyLayout.SnapshotHeaderKey).Equal(currentHeader?.StoredAtRevision ?? 0)).Then(deletions))
                    .InPlace();
        }
    }

    /// <summary>Deletes the entries up to the revision of a stored snapshot, and then their failure records.</summary>
    public async Task TruncateLogAsync(long revision)
    {
        await new ReadThreadAwaitable(host.Node, default);
        // Make the deletions conditional on the snapshot. If this member's store has diverged, the other members may lack the snapshot.
        Compare snapshotExistsGuard = Compare.ModRevision(keyLayout.SnapshotHeaderKey).Greater(
            (_reader.ReadSnapshotHeader()?.StoredAtRevision ?? 0) - 1);
        for (KeyRange remainingRange = keyLayout.EntryKeysUpTo(revision); ;)
        {
            await new ReadThreadAwaitable(host.Node, default);
            IReadOnlyList<KeyValue> page = host.Reader.ReadPage(remainingRange, revision: 0, EntriesPerPage, keysOnly: true).Items;
            if (page.Count == 0)
                break;
            KeyValue[] coveredEntries = [.. page.SkipWhile(entry => entry.ModRevision > revision).TakeWhile(entry => entry.ModRevision <= revision)];
            remainingRange = remainingRange.RemainderAfter(coveredEntries.Length == 0 ? page[^1].Key : coveredEntries[^1].Key);
            if (coveredEntries.Length == 0)
                continue;
            // A lagging writer may add an entry to this key range at any time, so delete the range only if the snapshot covers all its entries.
            KeyRange coveredRange = KeyRange.Between(coveredEntries[0].Key, remainingRange.Start);
            Compare allCoveredGuard = Compare.ModRevision(coveredRange).Less(revision + 1);
            await host.TransactAsync(Transaction.When(snapshotExistsGuard, allCoveredGuard).Then(Operation.Delete(coveredRange))).InPlace();
        }
        if (host.Reader.Count(keyLayout.FailureKeysBetween(0, revision), revision: 0) > 0)
            await host.TransactAsync(
                Transaction.When(snapshotExistsGuard).Then(Operation.Delete(keyLayout.FailureKeysBetween(0, revision)))).InPlace();
    }

    // The condition that the checkpoint still has the revision that this replica saw. It fails if the object was deleted, or if this member alone
    // missed a write. In those cases, the revision could belong to another snapshot.
    private static Compare CreateCheckpointGuard(KeyValue checkpointEntry) =>
        Compare.ModRevision(KeyRange.Single(checkpointEntry.Key)).Equal(checkpointEntry.ModRevision);

    private async Task WriteChunksAsync(KeyValue checkpointEntry, SerializedState state)
    {
        byte[] buffer = new byte[Math.Clamp(state.Length, 1, Math.Min(ChunkBytesMax, host.PayloadBytesMax))];
        using Stream input = state.OpenRead();
        for (int chunkIndex = 0; chunkIndex == 0 || (long)chunkIndex * buffer.Length < state.Length; chunkIndex++)
        {
            int length = input.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false);
            byte[] key = keyLayout.ChunkKey(checkpointEntry.ModRevision, chunkIndex);
            ReadOnlyMemory<byte> chunk = ObjectValueEnvelope.Encode(key, !host.KeepsOldValues, writer => writer.WriteBytes(buffer.AsSpan(0, length)));
            await host.TransactAsync(Transaction.When(CreateCheckpointGuard(checkpointEntry)).Then(Operation.Put(key, chunk))).InPlace();
        }
    }

    // The commit is conditional: it fails if the keys that the approval was based on have changed.
    private async Task<bool> TryCommitAsync(
        KeyValue checkpointEntry, ObjectSnapshotHeader header, long appliedRevision, Action<ObjectSnapshotHeader?> validate)
    {
        byte[] firstChunkKey = keyLayout.ChunkKey(header.CheckpointRevision, 0);
        for (int attempt = 0; attempt < CommitAttemptsMax; attempt++)
        {
            // After a write, execution continues on the member's own threads. Switch to a read thread, so that the reads below do not block them.
            await new ReadThreadAwaitable(host.Node, default);
            long seenRevision = host.RevisionSignal.Revision;
            ObjectSnapshotHeader? currentHeader = _reader.ReadSnapshotHeader();
            if (currentHeader?.CheckpointRevision >= header.CheckpointRevision)
                return false;
            if (host.Reader.Get(checkpointEntry.Key.Span)?.ModRevision != header.CheckpointRevision || host.Reader.Get(firstChunkKey) is null)
                break;
            validate(currentHeader);
            Transaction commitTransaction = Transaction.When(
                    CreateCheckpointGuard(checkpointEntry), Compare.Version(KeyRange.Single(firstChunkKey)).Greater(0),
                    Compare.ModRevision(keyLayout.HeaderAndDeclarationKeys).Less(seenRevision + 1),
                    Compare.ModRevision(keyLayout.FailureKeysBetween(0, header.CheckpointRevision)).Less(appliedRevision + 1))
                .Then(GuardByEntryCount(
                    Operation.Put(keyLayout.SnapshotHeaderKey.Start, header.Encode(keyLayout.SnapshotHeaderKey.Start.Span)),
                    Operation.Delete(keyLayout.ChunkKeysBefore(header.CheckpointRevision))));
            if ((await host.TransactAsync(commitTransaction).InPlace()).Succeeded)
                return true;
        }
        throw new RaftKvException(
            $"The replicated object '{keyLayout.ObjectName}' changed while its snapshot was being stored; try again.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Busy,
        };
    }

    // Makes the operations conditional on the entry count. If this member alone lacks an entry, the other members have a higher count at the same
    // revision, and reject its snapshot. The check works only until another entry is written.
    private Operation[] GuardByEntryCount(params Operation[] operations)
    {
        if (host.PayloadBytesMax < EntryCountCheckPayloadBytesMin
            || host.Reader.Get(keyLayout.EntryCounterKey.Start.Span) is not { } entryCounterPair)
            return operations;
        Compare counterUnchangedGuard = Compare.ModRevision(keyLayout.EntryCounterKey).Equal(entryCounterPair.ModRevision);
        return [Operation.Nested(
            Transaction.When(counterUnchangedGuard, Compare.Version(keyLayout.EntryCounterKey).NotEqual(entryCounterPair.Version)).Else(operations))];
    }
}
