using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv;

/// <summary>Waits until a newly started member has replayed its log, and has completed any restore from a backup.</summary>
internal static class StoreStartupWaiter
{
    public static async Task WaitForReplayAndRestoreAsync(
        RaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options, CancellationToken cancellationToken)
    {
        await WaitForReplayAsync(node, options.RequestTimeout, options.NodeTimeProvider, cancellationToken).InPlace();
        await new BootstrapRestoreRunner(node, machine, options, cancellationToken).EnsureRestoredAsync().InPlace();
    }

    // Waits without a timeout for committed entries to be applied. The exception is a single voter whose disk accepts no writes: it cannot commit the
    // rest of its log, so it opens with the entries that it has applied.
    public static async Task WaitForReplayAsync(RaftNode node, TimeSpan stallTimeout, TimeProvider clock, CancellationToken cancellationToken)
    {
        while (true)
        {
            LogIndex commitIndex = node.Status.Raft.Commit;
            try
            {
                await node.Recovered.OrTimedOut(stallTimeout, clock, cancellationToken).InPlace();
                return;
            }
            catch (TimeoutException) when (node.Status.Raft is { Configuration.Voters: [_] } status
                && status.Commit == commitIndex && status.Commit < status.Last.Index)
            {
                return;
            }
            catch (TimeoutException)
            {
                // Recovery is still in progress. Keep waiting.
            }
        }
    }
}
