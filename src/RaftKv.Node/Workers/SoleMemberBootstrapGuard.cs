using RaftKv.Node.Driver;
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

    /// <summary>Returns the options for the host's only group. To decide whether it bootstraps or joins, this may start the host and block.</summary>
    /// <exception cref="RaftKvException">The directory holds a second cluster.</exception>
    public static RaftNodeOptions DecideHowToStart(HostRuntime host) =>
        DecideHowToStart(
            host, mayHaveKnownAddress: host.Transport is TcpTransport or CustomTransportAdapter && host.Options.Listen is not { Port: 0 });

    /// <inheritdoc cref="DecideHowToStart(HostRuntime)"/>
    public static RaftNodeOptions DecideHowToStart(HostRuntime host, bool mayHaveKnownAddress)
    {
        RaftNodeOptions options = host.Options;
        if (SecondClusterMarker.Exists(host.RootDirectory))
            throw SecondClusterMarker.CreateError(host.RootDirectory, options.NodeId);
        bool wouldBootstrapAlone = options is { WaitsToJoin: false, Members.Count: <= 1 } && host.Log.State(group: 0).IsEmpty;
        if (!wouldBootstrapAlone || !mayHaveKnownAddress)
            return options;
        host.Start();
        // The other members dial in real time, even if the application gives this member a clock that stands still.
        TimeProvider realTime = TimerThreadTimeProvider.ReplaceIfSystemClock(TimeProvider.System);
        Task dialed = host.IdentityTracker.WhenDialedByMemberWithData;
        Task.WaitAny(dialed, InterruptibleDelay.WaitAsync(ListenDuration, realTime, CancellationToken.None).AsTask());
        if (!dialed.IsCompleted)
            return options;
        NodeLog.RejoinsExistingCluster(host.Logger, options.NodeId);
        return options.WithoutBootstrap();
    }

    /// <summary>Stops a sole member as soon as the leader of another cluster claims it.</summary>
    public static void StopWhenClaimed(GroupRuntime group)
    {
        HostRuntime host = group.Host;
        // With Peers, another deployment may dial an address that one of its members once had.
        if (host.Options.UsesDiscovery)
            return;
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
