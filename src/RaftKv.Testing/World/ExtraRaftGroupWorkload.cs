using System.Diagnostics.CodeAnalysis;
using RaftKv.Node;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Testing.World;

/// <summary>A group that shares a simulated process with the main group, as in a <see cref="NodeHost"/>, and the client that writes to it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "It ends with its simulated process, which disposes of nothing.")]
internal sealed class ExtraRaftGroupWorkload
{
    private const long Unlimited = long.MaxValue;

    // The busiest kind is local, so that it fills the log without filling a narrow link.
    private static readonly GroupLoadProfile[] LoadProfiles =
    [
        new(IsSingleMember: true, CommandCount: Unlimited, CommandBytes: 8192, PauseMillis: 30, CheckpointBytes: 32_768),
        new(IsSingleMember: false, CommandCount: Unlimited, CommandBytes: 300, PauseMillis: 200, CheckpointBytes: 1),
        new(IsSingleMember: false, CommandCount: 1, CommandBytes: 8, PauseMillis: 300, CheckpointBytes: 1),
        new(IsSingleMember: true, CommandCount: 3, CommandBytes: 2000, PauseMillis: 300, CheckpointBytes: Unlimited, StopsWhenDone: true),
        new(IsSingleMember: false, CommandCount: 10, CommandBytes: 2000, PauseMillis: 200, CheckpointBytes: Unlimited),
        new(IsSingleMember: false, CommandCount: Unlimited, CommandBytes: 8, PauseMillis: 900, CheckpointBytes: Unlimited),
    ];

    private readonly SimulatedCluster _cluster;
    private readonly SimulatedNode _node;
    private readonly SplittableRandom _random;
    private readonly GroupLoadProfile _profile;
    private readonly HashChainStateMachine _machine;
    private readonly GroupRuntime _runtime;
    private SimulatedProposal? _proposal;

    /// <summary>Opens the group with a number, counted from 0, on a host.</summary>
    public ExtraRaftGroupWorkload(
        int groupNumber, SimulatedCluster cluster, SimulatedNode node, HostRuntime host, RaftNodeOptions options, SplittableRandom random)
    {
        (_cluster, _node, _random) = (cluster, node, random);
        _profile = LoadProfiles[groupNumber == 0 ? 0 : 1 + ((groupNumber - 1) % (LoadProfiles.Length - 1))];
        GroupId id = new(1 + groupNumber);
        // A local group is a different group on each disk.
        long incarnation = _profile.IsSingleMember ? host.Incarnation : 0;
        _machine = new HashChainStateMachine((count, hash) =>
        {
            if (!node.Disk.IsOff && !cluster.InvariantChecker.MatchesRecordedHash(id, incarnation, count, hash))
                ReportViolation(id, $"has diverged: after {count} commands, its state differs from the state recorded earlier for the same commands");
        })
        { CheckpointBytes = _profile.CheckpointBytes };
        int openCount = 0;
        _runtime = MemberStarter.OpenGroup(
            host, id, _profile.IsSingleMember ? [node.Id] : options.ConfiguredMembersOrSelf(), options, host.CreateStateMachineFactory(id, _ =>
        {
            if (++openCount > 1)
                ReportViolation(id, "has a corrupt checkpoint, and the simulation did not cause the corruption");
            return _machine;
        }), ownsHost: false);
        if (_runtime.Driver.IsRebuilding)
            ReportViolation(id, "has lost its checkpoint, and the simulation did not cause the loss");
    }

    public GroupId Id => _runtime.Id;

    /// <summary>Whether this member leads the group, and the group has other members.</summary>
    public bool LeadsOthers => !_profile.IsSingleMember && _runtime.Driver.Role == Role.Leader;

    /// <summary>When the client began the write that it is still waiting for or retrying, or null.</summary>
    public long? PendingWriteStartMicros { get; private set; }

    /// <summary>
    /// Whether the client has completed a write since <see cref="SimulatedCluster.ShouldExtraGroupsFinish"/>, or stopped its group.
    /// </summary>
    public bool HasFinishedWriting { get; private set; }

    public void Start()
    {
        _runtime.Start();
        TimeSpan pause = TimeSpan.FromMilliseconds(_profile.PauseMillis);
        // The timer ends with the process.
        _ = _runtime.Host.Scheduler.CreateTimer(_ => OnTimer(), null, pause, pause);
    }

    private void OnTimer()
    {
        if (HasFinishedWriting || !_node.IsWorking)
            return;
        if (_runtime.Status.StopReason is { } reason)
        {
            OnStopped(reason);
            return;
        }
        if (_proposal is { Result: null, Failure: null })
            return;
        if (_proposal?.Result is not null)
            (_proposal, PendingWriteStartMicros, HasFinishedWriting) = (null, null, _cluster.ShouldExtraGroupsFinish);
        if (_profile.StopsWhenDone && _machine.AppliedCommandCount >= _profile.CommandCount)
        {
            (PendingWriteStartMicros, HasFinishedWriting) = (null, true);
            _ = _runtime.DisposeAsync().AsTask();
        }
        if (!HasFinishedWriting
            && (_proposal is not null || _machine.AppliedCommandCount < _profile.CommandCount || _cluster.ShouldExtraGroupsFinish))
            Propose();
    }

    // After a failed disk operation the application exits, and its supervisor restarts it. The cluster checks that the failure was injected.
    private void OnStopped(RaftKvException reason)
    {
        if (reason.InnerException is not (StorageException and not StorageCorruptException) || _cluster.OnFaulted is not { } checkFault)
        {
            ReportViolation(Id, $"has stopped: {reason.Message}");
            return;
        }
        long bootNumber = _node.BootNumber;
        _cluster.Events.ScheduleAfter(0, () =>
        {
            checkFault(_node, reason);
            if (_node.BootNumber == bootNumber)
                _node.Kill();
        });
    }

    private void Propose()
    {
        byte[] command = new byte[_profile.CommandBytes];
        _random.NextBytes(command);
        PendingWriteStartMicros ??= _cluster.NowMicros;
        _runtime.Post(_proposal = new SimulatedProposal(command, _runtime.EnvelopePool));
    }

    private void ReportViolation(GroupId id, string description) =>
        _cluster.FirstViolation ??= new SimulationException($"Group {id} of member {_node.Id} {description}.");

    // A local group has only one member. A group is quiet once it has applied its commands.
    private sealed record GroupLoadProfile(
        bool IsSingleMember, long CommandCount, int CommandBytes, int PauseMillis, long CheckpointBytes, bool StopsWhenDone = false);
}
