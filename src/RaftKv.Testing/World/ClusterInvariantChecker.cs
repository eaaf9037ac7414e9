using System.Runtime.InteropServices;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Testing.World;

/// <summary>The invariants that must hold after every step, under any faults (Raft figure 3).</summary>
internal sealed class ClusterInvariantChecker
{
    private readonly Dictionary<long, NodeId> _leaderByTerm = [];

    // Indexed by log index. The payload is null if the entry is not a command, or was not applied yet.
    private readonly List<(Term Term, byte[]? Payload, int Format)> _appliedCommands = [];
    private readonly List<(Term Term, LogIndex Commit)> _lastTermAndCommit = [];
    private readonly DoubleBootstrapChecker _doubleBootstrapChecker = new();
    private readonly Dictionary<(GroupId Group, long Disk, long Count), uint> _extraGroupStateHashes = [];

    public DisruptiveElectionChecker ElectionChecker { get; } = new();

    /// <summary>A member that is not checked, because its disk has lost flushed data and it cannot find out before it reaches a peer.</summary>
    public NodeId ExcusedMember { get; set; }

    /// <inheritdoc cref="SimulatedCluster.ActiveCheckers"/>
    public HashSet<Type> ActiveCheckers { get; } = [];

    /// <summary>Commands applied anywhere so far, in the order of the log.</summary>
    public IReadOnlyList<byte[]> CommandPayloads => [.. _appliedCommands.Select(command => command.Payload).OfType<byte[]>()];

    /// <summary>Like <see cref="CommandPayloads"/>, with their positions and formats.</summary>
    public IEnumerable<Command> CommittedCommands =>
        from entry in _appliedCommands.Index()
        where entry.Item.Payload is not null
        select new Command(new LogPosition(entry.Item.Term, new LogIndex(entry.Index)), entry.Item.Payload, entry.Item.Format);

    /// <summary>How many commands were applied anywhere so far.</summary>
    public long AppliedCommandCount { get; private set; }

    /// <summary>Receives each command when it is first applied by any member, and so in log order.</summary>
    public Action<Command>? OnCommitted { get; set; }

    /// <summary>State Machine Safety: no two members apply different commands at one index.</summary>
    public void CheckStateMachineSafety(NodeId member, in Command command)
    {
        if (member == ExcusedMember)
            return;
        int index = (int)command.Position.Index.Value;
        if (index >= _appliedCommands.Count)
            CollectionsMarshal.SetCount(_appliedCommands, index + 1);
        (Term Term, byte[]? Payload, int Format) recordedCommand = _appliedCommands[index];
        if (recordedCommand.Payload is null)
        {
            _appliedCommands[index] = (command.Position.Term, command.Payload.ToArray(), command.Format);
            AppliedCommandCount++;
            OnCommitted?.Invoke(new Command(command.Position, _appliedCommands[index].Payload, command.Format));
            return;
        }
        ActiveCheckers.Add(typeof(ClusterInvariantChecker));
        if (recordedCommand.Term != command.Position.Term || !command.Payload.Span.SequenceEqual(recordedCommand.Payload))
        {
            throw new SimulationException(
                $"Member {member} applied a command at {command.Position} that differs from the command applied earlier at the same log position.");
        }
    }

    /// <summary>
    /// State Machine Safety for an <see cref="ExtraRaftGroupWorkload"/>: whether the same number of commands has always given this hash.
    /// </summary>
    public bool MatchesRecordedHash(GroupId group, long incarnation, long commandCount, uint hash) =>
        _extraGroupStateHashes.TryAdd((group, incarnation, commandCount), hash) || _extraGroupStateHashes[(group, incarnation, commandCount)] == hash;

    /// <summary>The newest log format that any member has seen.</summary>
    public LogFormat NewestSeenFormat { get; private set; } = LogFormat.First;

    /// <summary>Records that a member has seen a log format.</summary>
    public void RecordFormat(LogFormat format) => NewestSeenFormat = format.IsAtLeast(NewestSeenFormat) ? format : NewestSeenFormat;

    /// <summary>Checks that a member supports the log format of the configuration that it runs under.</summary>
    public void CheckFormatSupported(SimulatedNode node, Configuration configuration)
    {
        RecordFormat(configuration.Format);
        if (!configuration.Voters.IsEmpty && node.ProcessSupportedFormats is var supportedFormats && !supportedFormats.Covers(configuration.Format))
        {
            throw new SimulationException(
                $"Member {node.Id} supports only log format {supportedFormats}, but keeps running while format {configuration.Format} is active.");
        }
    }

    public void CheckAfterStep(List<SimulatedNode> nodes)
    {
        foreach (SimulatedNode node in nodes)
        {
            if (node.Core is not { } core || node.Id == ExcusedMember)
                continue;
            if (core.Role == Role.Leader)
                CheckOneLeaderPerTerm(node.Id, core.Term);
            CheckTermAndCommitMonotonic(node, core);
            _doubleBootstrapChecker.Check(node.Id, core);
        }
    }

    /// <summary>Resets the checks for a crashed member, which may have lost its volatile term and commit index.</summary>
    public void OnCrashed(NodeId member)
    {
        ElectionChecker.OnCrashed(member);
        if (member.Value <= _lastTermAndCommit.Count)
            _lastTermAndCommit[(int)member.Value - 1] = default;
    }

    /// <summary>Called when the survivor of a forced cluster has started for the first time.</summary>
    public void OnForced(SimulatedNode survivor) => _doubleBootstrapChecker.ForcedAt = survivor.Core!.Commit;

    /// <summary>Records that a member's disk is gone. If it was the last one, a new cluster may reuse the terms.</summary>
    public void OnDiskWiped(NodeId member)
    {
        if (_doubleBootstrapChecker.OnDiskWiped(member))
            _leaderByTerm.Clear();
        else
            ActiveCheckers.Add(typeof(DoubleBootstrapChecker));
    }

    // Election Safety: at most one leader is elected in a term.
    private void CheckOneLeaderPerTerm(NodeId member, Term term)
    {
        if (_leaderByTerm.TryAdd(term.Value, member))
            return;
        if (_leaderByTerm[term.Value] != member)
            throw new SimulationException($"Members {_leaderByTerm[term.Value]} and {member} both lead in term {term}.");
    }

    private void CheckTermAndCommitMonotonic(SimulatedNode node, RaftCore core)
    {
        int nodeIndex = (int)node.Id.Value - 1;
        while (nodeIndex >= _lastTermAndCommit.Count)
            _lastTermAndCommit.Add(default);
        (Term Term, LogIndex Commit) previousTermAndCommit = _lastTermAndCommit[nodeIndex];
        if (core.Term < previousTermAndCommit.Term || core.Commit < previousTermAndCommit.Commit)
        {
            throw new SimulationException(
                $"Member {node.Id} went back from term {previousTermAndCommit.Term}, commit {previousTermAndCommit.Commit} to term {core.Term}, "
                    + $"commit {core.Commit}.");
        }
        _lastTermAndCommit[nodeIndex] = (core.Term, core.Commit);
    }
}
