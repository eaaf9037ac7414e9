using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// Turns a witness into a full member and back, with the same ID and directory. The member misses each change, and returns to crashes, partitions,
/// reads and offers of the leadership. Sometimes it first runs as a release that overlooks its missing commands.
/// </summary>
internal sealed class WitnessStory
{
    private const long OutageMicrosMax = 2_500_000;
    private const long CalmMicrosMax = 4_000_000;

    private readonly SplittableRandom _random;
    private readonly WitnessCluster _world;
    private readonly SimulatedNode _member;
    private readonly bool _hasShortLogs;
    private long _incarnationBeforeChange;

    private WitnessStory(SplittableRandom random)
    {
        _random = random;
        _hasShortLogs = random.Chance(0.5);
        _world = new WitnessCluster(random.Fork("cluster"), fullMembers: random.Chance(0.6) ? 2 : 1 + random.Next(4), _hasShortLogs);
        _world.Write(random.Next(12));
        _member = _world.AddWitness();
    }

    private SimulatedCluster Cluster => _world.Cluster;

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            new WitnessStory(new SplittableRandom(seed).Fork("former witness")).Run();
            return null;
        }
        catch (Exception failure) when (failure is SimulationException or RaftKvException)
        {
            return $"A former witness, seed {seed}: {failure.Message}";
        }
    }

    private void Run()
    {
        int changes = 1 + _random.Next(3);
        for (int change = 0; change < changes; change++)
        {
            bool asWitness = change % 2 == 1;
            ChangeRoleWhileAway(asWitness);
            // Such a release could release the evidence with its log.
            if (!asWitness && !_hasShortLogs && _random.Chance(0.6))
                RunEarlierRelease();
            Cluster.Heal();
            for (int fault = _random.Next(5); fault > 0; fault--)
                Disturb();
            _world.RunUntil(Operate, $"member {_member.Id} votes in its new role");
            _world.VerifyAgreement();
        }
    }

    private void ChangeRoleWhileAway(bool asWitness)
    {
        _world.Write(_random.Next(12));
        _world.Run(_random.Next(OutageMicrosMax));
        // The other member of two could not be elected alone.
        SimulatedTransfer? transfer = null;
        _world.RunUntil(
            () =>
            {
                if (Cluster.Leader == _member && transfer is not { IsOver: false })
                    transfer = _member.TransferLeadership();
                return _world.Members is not null && Cluster.Leader != _member;
            },
            "another member leads");
        _world.Write(commands: 1);
        _incarnationBeforeChange = _member.DiskIncarnation;
        if (_random.Chance(0.5))
            _member.Crash();
        else
            Isolate(_member);
        _world.Remove(_member);
        _world.Write(_random.Next(8));
        _world.Add(_member, asWitness);
        _world.Write(_random.Next(8));
    }

    // The member catches up, is promoted, and checkpoints a state that lacks the commands of its time as a witness.
    private void RunEarlierRelease()
    {
        _member.Crash();
        _member.IgnoresDataGaps = true;
        Cluster.Heal();
        _world.RunUntil(() => _world.IsSettled(_member) || !_member.IsWorking, "the earlier release has promoted the former witness");
        if (_member.IsWorking)
            _world.Write(_random.Next(12));
        _member.Crash();
        _member.IgnoresDataGaps = false;
    }

    private void Disturb()
    {
        _world.BeginRead(_member);
        if (_random.Chance(0.5))
            _member.Disk.Faults = CutPowerAfter(_random.Next(30));
        _world.Run(_random.Next(CalmMicrosMax));
        Cluster.Leader?.TransferLeadership(_member.Id);
        _world.BeginRead(_member);
        _world.Run(_random.Next(OutageMicrosMax) / 10);

        SimulatedNode victim = Cluster.Nodes[_random.Next(Cluster.Nodes.Count)];
        if (_random.Chance(0.5))
            victim.Crash();
        else
            Isolate(victim);
        Cluster.Leader?.Propose(new byte[1 + _random.Next(2000)]);
        _world.Run(_random.Next(OutageMicrosMax));
        _member.Disk.Faults = null;
        Cluster.Heal();
    }

    private static Func<DiskOperation, DiskFault> CutPowerAfter(int operations) => _ => operations-- == 0 ? DiskFault.Crash : DiskFault.None;

    private void Isolate(SimulatedNode node) => Cluster.Network.Isolate(node.Id, Cluster.Nodes.Select(static other => other.Id));

    // Acts as the operator, and returns whether the member has its new role.
    private bool Operate()
    {
        if (_member.Driver?.StopReason is { Error: RaftKvError.Removed })
        {
            // It has learned of its removal before its addition. That is final only for the incarnation that was removed.
            if (_member.DiskIncarnation == _incarnationBeforeChange)
                _member.Wipe(waits: true);
            _member.Crash();
            _member.Start();
        }
        else if (_world.Members is { Voters.Length: 2 } pair && pair.IsVoter(_member.Id) && !pair.IsWitness(_member.Id)
            && _member.Driver is { IsRebuilding: true })
        {
            _world.Change(MembershipChange.Demote(_member.Id), members => !members.IsVoter(_member.Id));
            _world.RunUntil(() => !_member.Driver!.IsRebuilding, "the demoted member is rebuilt");
            _world.Change(MembershipChange.Add(_member.Id, SimulatedCluster.AddressOf(_member.Id)), members => members.IsVoter(_member.Id));
        }
        return _world.IsSettled(_member);
    }
}
