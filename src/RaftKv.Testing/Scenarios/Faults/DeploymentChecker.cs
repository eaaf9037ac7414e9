using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Checks where the votes are in a cluster with <c>Peers</c>, for as long as only orderly deployment steps have run.</summary>
internal sealed class DeploymentChecker(SimulatedCluster cluster)
{
    // The time to notice a reason for a change, to wait for ReplaceVoterAfter, and to make the changes that are ahead of it.
    private const long VoteMoveMicrosMax = 7_000_000;

    // A member is proven after this time, and may then get a vote because of its ordinal.
    private const long ProvenMicros = 180_000_000;

    private readonly Dictionary<(NodeId Member, string Condition), long> _sinceMicros = [];
    private readonly HashSet<NodeId> _membersWithHungDisk = [];
    private readonly HashSet<NodeId> _pausedVoters = [];
    private Configuration? _configuration;

    /// <summary>Whether no fault has occurred in this run. Only then do the promises apply.</summary>
    public bool IsOrderly { get; set; } = true;

    /// <summary>Whether every lookup has been complete.</summary>
    public bool WasDiscoveryComplete { get; set; } = true;

    /// <summary>Whether another deployment has announced that it has discovered this one. The members then report a conflict.</summary>
    public bool MayReportConflict { get; set; }

    /// <summary>Whether a replica is a working learner that is ready, and is not about to leave.</summary>
    public static bool IsSpare(SimulatedNode node, Configuration configuration) =>
        configuration.IsLearner(node.Id) && node is { IsWorking: true, IsPaused: false, IsShuttingDown: false, Conditions.DiskHangs: false }
        && node.Driver!.Leader != NodeId.None;

    /// <exception cref="SimulationException">The promise is broken, and no fault excuses that.</exception>
    public void Require(bool condition, string violation)
    {
        if (!IsOrderly)
            return;
        cluster.ActiveCheckers.Add(typeof(DeploymentChecker));
        if (!condition)
            throw new SimulationException($"Seed {cluster.Options.Seed}, {cluster.NowMicros} us: {violation}.");
    }

    /// <summary>Called ten times a second.</summary>
    public void Poll()
    {
        if (!MayReportConflict
            && cluster.Nodes.FirstOrDefault(static node => node.Requests is SimulatedRaftNode { Conflict: not null }) is { } member)
            throw new SimulationException($"Member {member.Id} reports a conflict: {((SimulatedRaftNode)member.Requests!).Conflict}");
        _membersWithHungDisk.UnionWith(cluster.Nodes.Where(static node => node.Conditions.DiskHangs).Select(static node => node.Id));
        if (!IsOrderly || cluster.Leader is not { IsWorking: true, Driver.Status: { Configuration: { IsJoint: false } configuration } status }
            || status.Commit < status.ConfigurationIndex)
        {
            return;
        }
        // A learner that has just been paused can still get a vote, and rightly loses it again.
        _pausedVoters.UnionWith(VotersOf(configuration).Where(static node => node.IsPaused).Select(static node => node.Id));
        if (_configuration is null)
            CheckBootstrap(configuration);
        else
            CheckChange(_configuration, configuration);
        _configuration = configuration;
        foreach (SimulatedNode node in cluster.Nodes.Where(node => !_membersWithHungDisk.Contains(node.Id)))
            Require(node.AutomaticRemovalCount <= node.ShutdownCount, $"Member {node.Id} was removed more often than it has shut down");
        CheckVotesMove(configuration);
        CheckZones(configuration);
    }

    private IEnumerable<SimulatedNode> VotersOf(Configuration configuration) => cluster.Nodes.Where(node => configuration.IsVoter(node.Id));

    private void CheckBootstrap(Configuration configuration)
    {
        int zoneCount = cluster.Nodes.Take(cluster.Options.Members).DistinctBy(static node => node.Zone).Count();
        Require(
            !WasDiscoveryComplete
                || VotersOf(configuration).DistinctBy(static node => node.Zone).Count() >= Math.Min(zoneCount, cluster.Options.Voters),
            $"The initial voters of {configuration} leave a zone without a vote");
    }

    private void CheckChange(Configuration previous, Configuration current)
    {
        foreach (SimulatedNode node in cluster.Nodes.Where(node => previous.IsMember(node.Id) && !_membersWithHungDisk.Contains(node.Id)))
        {
            Require(
                current.IsMember(node.Id) || !node.IsServingDuringShutdown,
                $"Member {node.Id} was removed while its application still served requests");
            Require(
                !previous.IsVoter(node.Id) || current.IsVoter(node.Id) || node.WasStopRequested || node.Zone is not null
                    || _pausedVoters.Contains(node.Id) || cluster.NowMicros > ProvenMicros,
                $"The healthy member {node.Id} has lost its vote to a replica that is not proven");
        }
    }

    private void CheckVotesMove(Configuration configuration)
    {
        bool hasSpare = cluster.Nodes.Any(node => IsSpare(node, configuration));
        foreach (SimulatedNode node in cluster.Nodes)
        {
            bool mustLoseVote = hasSpare && configuration.IsVoter(node.Id) && (node.IsShuttingDown || node.Conditions.DiskHangs);
            Require(
                MeasureDuration(node.Id, "vote", mustLoseVote) <= VoteMoveMicrosMax,
                $"Member {node.Id} keeps its vote although it is shutting down or its disk hangs, and a learner is ready");
        }
    }

    // With two of three votes in one zone, a learner of a third zone gets a vote once it is half as old as that zone's youngest voter.
    private void CheckZones(Configuration configuration)
    {
        SimulatedNode[] voters = [.. VotersOf(configuration)];
        SimulatedNode[] crowdedVoters = [.. voters.Where(voter => voter.Zone is not null && voters.Count(other => other.Zone == voter.Zone) == 2)];
        bool isCrowded = voters.Length == 3 && crowdedVoters.Length == 2
            && Array.TrueForAll(voters, static voter => voter is { IsWorking: true, IsShuttingDown: false, Conditions.DiskHangs: false });
        long youngestAgeMicros = isCrowded ? cluster.NowMicros - crowdedVoters.Max(static voter => voter.StartedAtMicros) : 0;
        foreach (SimulatedNode node in cluster.Nodes)
        {
            bool deservesVote = isCrowded && IsSpare(node, configuration) && !node.WasStopRequested && !_membersWithHungDisk.Contains(node.Id)
                && Array.TrueForAll(voters, voter => voter.Zone != node.Zone);
            Require(
                MeasureDuration(node.Id, "zone", deservesVote) <= (youngestAgeMicros / 2) + (VoteMoveMicrosMax / 2),
                $"One zone keeps a quorum of {configuration}, although member {node.Id} of another zone is ready");
        }
    }

    // Returns how long a condition has held without interruption.
    private long MeasureDuration(NodeId member, string condition, bool holds)
    {
        if (!holds)
            _sinceMicros.Remove((member, condition));
        return !holds || _sinceMicros.TryAdd((member, condition), cluster.NowMicros) ? 0 : cluster.NowMicros - _sinceMicros[(member, condition)];
    }
}
