using RaftKv.Machine;

namespace RaftKv.Calls;

/// <summary>Reads the <see cref="HistoryId"/> of a member's store. Thread-safe.</summary>
internal sealed class HistoryIdReader(IStoreNode node, StoreReader reader)
{
    private const int PollsMax = 100;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private volatile bool _hasWaitExpired;

    private long Identity => node.Status.Raft.Configuration.Identity;

    public async ValueTask<HistoryId> ReadAsync(CancellationToken cancellationToken)
    {
        await reader.ReadBarrierAsync(cancellationToken).InPlace();
        RestoreRecord restore = reader.Read(StoredRecordTable.ReadRestoreRecord);
        // A cluster gets its identity moments after its bootstrap. One that stays on an old log format gets none, so it is waited for only once.
        for (int polls = 1; Identity == 0 && !_hasWaitExpired; polls++)
        {
            await node.PauseAsync(PollInterval, cancellationToken).InPlace();
            if (polls == PollsMax)
                _hasWaitExpired = true;
        }
        return new HistoryId(Identity, restore);
    }
}
