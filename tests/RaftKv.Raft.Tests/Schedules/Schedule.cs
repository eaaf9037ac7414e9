using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>A randomly generated trace. The seed determines the behavior of the group's network, disks and clocks.</summary>
internal sealed class Schedule
{
    private readonly RandomGroup _group;
    private readonly Traffic _traffic;
    private readonly Faults _faults;
    private readonly AdminActions _admin;
    private readonly IdlePeriod _idlePeriod;
    private readonly IScheduleBias? _bias;

    public Schedule(ulong seed)
    {
        _group = new RandomGroup(seed);
        _traffic = new Traffic(_group);
        _faults = new Faults(_group);
        _admin = new AdminActions(_group);
        _idlePeriod = new IdlePeriod(_group);
        _bias = _group.Options.ScheduleBias switch
        {
            ScheduleBias.Deposing => new DeposedLeaderBias(_group, _faults),
            ScheduleBias.Splitting => new JointPartitionBias(_group, _faults, _admin),
            ScheduleBias.Lagging => new DelayedMessageBias(_group, _faults, _admin),
            _ => null,
        };
    }

    /// <summary>The commands so far. Replaying them reproduces the run.</summary>
    public IReadOnlyList<string> Commands => _group.Commands;

    public Claims Claims => _group.World.Claims;

    public int WipeCount => _faults.WipeCount;

    public int SnapshotCount => _group.World.SnapshotCount;

    public void Run()
    {
        for (int step = 0; step < _group.Options.Steps; step++)
            Step();
        _group.Run("heal");
    }

    private void Step()
    {
        _traffic.DeliverLate();
        if (_bias is not null && _group.Random.Chance(0.08))
        {
            _bias.Steer();
            return;
        }
        if (_group.Options.Quiesces && _group.Random.Chance(0.01))
        {
            _idlePeriod.Run();
            return;
        }
        TestMember member = _group.AnyMember();
        int dice = _group.Random.Next(100);
        if (dice < 45)
            _traffic.DeliverOne();
        else if (dice < 62)
            Tick(member);
        else if (dice < 72)
            _group.Propose(member);
        else if (dice < 76)
            _group.Read(member);
        else if (dice < 88)
            Persist(member);
        else if (dice < 93)
            Work(member);
        else if (dice < 96)
            Snapshot(member);
        else if (dice < 97)
            _admin.Act(member);
        else if (dice < 99)
            _faults.CrashOrRestart(member);
        else if (_group.Random.Chance(0.25))
            _faults.ReportGone(member.Id);
        else
            _faults.CutOrHeal();
    }

    private void Tick(TestMember member)
    {
        if (!_group.Options.LeaseReads)
            _group.Run($"tick {member.Id}");
        else if (_group.Random.Next(1 + _group.World.Members.Count / 2) == 0)
            _group.Run("tick");
    }

    private void Persist(TestMember member)
    {
        if (member.PendingWrites > 0 && member != _group.Stalled)
            _group.Run($"persist {member.Id}");
    }

    private void Work(TestMember member)
    {
        if (member.PendingApplies > 0)
            _group.Run($"apply {member.Id}");
        if (member.PendingLogReads > 0)
            _group.Run($"logread {member.Id} count={1 + _group.Random.Next(4)}");
    }

    private void Snapshot(TestMember member)
    {
        // With delayed messages or leader changes, delay snapshots too, so that some are stale when they arrive.
        bool isSlow = _group.Options.ScheduleBias is ScheduleBias.Lagging or ScheduleBias.Deposing;
        if (member.HasSnapshotOrder && (!isSlow || _group.Random.Chance(0.3)))
            _group.Run($"fetch {member.Id}");
        else if (_group.Options.Compactions && _group.Random.Chance(0.8))
            _group.Run($"compact {member.Id}");
    }
}
