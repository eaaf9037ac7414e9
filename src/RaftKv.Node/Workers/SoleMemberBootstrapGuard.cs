using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Workers;

/// <summary>Keeps the first member of a cluster that has grown from bootstrapping it again, after the member has lost its disk.</summary>
/// <remarks>
/// The member's settings list only itself, so it has nobody to query. But the other members keep dialing its address, so it listens before it
/// bootstraps. If they reach it only later, it stops. Tests: GrownClusterTests.
/// </remarks>
internal static class SoleMemberBootstrapGuard
{
    // A member dials an unreachable member at least once a second (Backoff.ForPeerReconnects). Tests that start hundreds of single
    // members shorten the wait in their runtime configuration.
    private static readonly TimeSpan ListenDuration =
        TimeSpan.FromMilliseconds(AppContext.TryGetSwitch("RaftKv.ListenBriefly", out bool isBrief) && isBrief ? 1 : 1250);

    /// <summary>Starts the host and blocks. Returns whether a member of an existing cluster has dialed this one.</summary>
    public static bool ListenForCluster(HostRuntime host)
    {
        host.Start();
        // The other members dial in real time, even if the application gives this member a clock that stands still.
        TimeProvider realTime = TimerThreadTimeProvider.ReplaceIfSystemClock(TimeProvider.System);
        Task dialed = host.IdentityTracker.WhenDialedByMemberWithData;
        // Simulated members dial as soon as the transport has started.
        if (host.Options.TestHooks is null)
            Task.WaitAny(dialed, InterruptibleDelay.WaitAsync(ListenDuration, realTime, CancellationToken.None).AsTaskInPlace());
        return dialed.IsCompleted;
    }

    /// <summary>Stops a sole member as soon as the leader of another cluster claims it.</summary>
    public static void StopWhenClaimed(GroupRuntime group)
    {
        HostRuntime host = group.Host;
        host.IdentityTracker.OnClaimedByOtherCluster = () =>
        {
            try
            {
                SecondClusterMarker.Create(host.RootDirectory);
            }
            finally
            {
                group.Post(new FaultInput(SecondClusterMarker.CreateError(host.RootDirectory, host.Options.NodeId)));
            }
        };
    }
}
