using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv;

/// <summary>Waits until a member that was just started has applied what it had, and has the backup that it is to begin with.</summary>
internal static class Recovery
{
    public static async Task CompleteAsync(
        RaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options, CancellationToken cancellationToken)
    {
        await ApplyAsync(node, options, cancellationToken).InPlace();
        await new FoundingRestore(node, machine, options, cancellationToken).CompleteAsync().InPlace();
    }

    // Applying what is committed takes as long as it takes. A sole member whose disk takes nothing gets no further, and opens as it is.
    private static async Task ApplyAsync(RaftNode node, KeyValueStoreOptions options, CancellationToken cancellationToken)
    {
        while (true)
        {
            LogIndex committed = node.Status.Raft.Commit;
            try
            {
                await node.Recovered.WaitAsync(options.RequestTimeout, options.MemberTime, cancellationToken).InPlace();
                return;
            }
            catch (TimeoutException) when (node.Status.Raft is { Configuration.Voters: [_] } status
                && status.Commit == committed && status.Commit < status.Last.Index)
            {
                return;
            }
            catch (TimeoutException)
            {
                // Once more.
            }
        }
    }
}
