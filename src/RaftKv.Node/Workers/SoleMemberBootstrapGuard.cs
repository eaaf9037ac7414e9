using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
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
    public static RaftNodeOptions DecideHowToStart(HostRuntime host) =>
        DecideHowToStart(
            host, mayHaveKnownAddress: host.Transport is TcpTransport or CustomTransportAdapter && host.Options.Listen is not { Port: 0 });

    /// <inheritdoc cref="DecideHowToStart(HostRuntime)"/>
    public static RaftNodeOptions DecideHowToStart(HostRuntime host, bool mayHaveKnownAddress)
    {
        RaftNodeOptions options = host.Options;
        bool wouldBootstrapAlone = options is { WaitsToJoin: false, Members.Count: <= 1 } && host.Log.State(group: 0).IsEmpty;
        if (!wouldBootstrapAlone || !mayHaveKnownAddress || SecondClusterMarker.Exists(host.RootDirectory) || !ListenForCluster(host))
            return options;
        NodeLog.RejoinsExistingCluster(host.Logger, options.NodeId);
        return options.WithoutBootstrap();
    }

    /// <summary>Refuses a member that another cluster has claimed, unless it was restored and that cluster no longer dials it.</summary>
    /// <exception cref="RaftKvException">The directory holds a second cluster.</exception>
    public static IStateMachine RefuseSecondCluster(HostRuntime host, EntryStore log, IStateMachine machine)
    {
        if (!SecondClusterMarker.Exists(host.RootDirectory))
            return machine;
        bool wasRestored = WasRestored(host, machine, log.Repair.Damage.IsNone ? log.ReadCommands() : []);
        if (!wasRestored || ListenForCluster(host))
            throw SecondClusterMarker.CreateError(host.RootDirectory, host.Options.NodeId, wasRestored);
        SecondClusterMarker.Delete(host.RootDirectory);
        return machine;
    }

    private static bool WasRestored(HostRuntime host, IStateMachine machine, IEnumerable<ReadOnlyMemory<byte>> commandsInLog) =>
        DataDirectorySeeder.WasSeeded(host.RootDirectory) || (machine as IStoreStateMachine)?.HasRecordedRestore(commandsInLog) == true;

    // Returns whether a member of an existing cluster has dialed this one.
    private static bool ListenForCluster(HostRuntime host)
    {
        host.Start();
        // The other members dial in real time, even if the application gives this member a clock that stands still.
        TimeProvider realTime = TimerThreadTimeProvider.ReplaceIfSystemClock(TimeProvider.System);
        Task dialed = host.IdentityTracker.WhenDialedByMemberWithData;
        Task.WaitAny(dialed, InterruptibleDelay.WaitAsync(ListenDuration, realTime, CancellationToken.None).AsTask());
        return dialed.IsCompleted;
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
            bool wasRestored = false;
            try
            {
                SecondClusterMarker.Create(host.RootDirectory);
                wasRestored = WasRestored(host, group.Machine, []);
            }
            finally
            {
                group.Post(new FaultInput(SecondClusterMarker.CreateError(host.RootDirectory, host.Options.NodeId, wasRestored)));
            }
        };
    }
}
