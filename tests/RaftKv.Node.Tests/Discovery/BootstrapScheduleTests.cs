using RaftKv.Node.Discovery;
using RaftKv.Node.Persistence;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>
/// Tests only the bootstrap, with schedules that a timed network rarely produces. Any probe or response may be delayed indefinitely, processes pause
/// and restart, and discovery returns only a few nodes, one of which all have in common.
/// </summary>
public sealed class BootstrapScheduleTests
{
    [Long]
    [Fact]
    public void Exactly_one_of_several_rival_bootstrap_proposals_completes()
    {
        int withRivals = 0;
        for (ulong seed = 1; seed <= (ulong)Seeds.Rounds(200); seed++)
        {
            Schedule schedule = new(seed);
            schedule.Run();
            Assert.True(schedule.Ended.Count == 1, $"Seed {seed}: {schedule.Ended.Count} foundings ended.");
            withRivals += schedule.Proposed.Count > 1 ? 1 : 0;
        }

        Assert.InRange(withRivals, 20, int.MaxValue);
    }

    [Theory]
    [InlineData(3, false, 0)]
    [InlineData(3, true, 7)]
    [InlineData(4, false, 7)]
    public void An_identity_that_the_next_leader_may_overwrite_is_not_reported(long commit, bool wasCommittedBefore, long reported)
    {
        Replica replica = new Schedule(1).Any();
        replica.Hold(identity: 7, at: new LogIndex(4), new LogIndex(commit));
        replica.IsClusterIdentityCommitted = wasCommittedBefore;
        PeerDiscoveryReport query = new() { Node = new NodeId(99), Incarnation = 99, ProcessRunId = 99, SupportedFormats = LogFormatRange.First };
        Assert.Equal(reported, replica.Finder.RespondToProbe(query, replica.Address).ClusterIdentity);
    }

    [Fact]
    public void A_report_round_trips_and_a_damaged_one_does_not_throw()
    {
        Configuration bootstrap = new([new NodeId(1)], format: LibraryFormatVersions.CombineWithMachineFormats(1, 1).Max) { Identity = 7 };
        PeerDiscoveryReport report = new()
        {
            Node = new NodeId(1),
            Incarnation = -2,
            ProcessRunId = 3,
            SupportedFormats = LogFormatRange.First,
            AdvertisedAddress = "[fd00::1]:7001",
            BootstrapVetoReason = "größer",
            BootstrapProposal = bootstrap,
            IsProposalBootstrapped = true,
            KnownAddresses = ["10.0.0.1:7001", "orders-1:7001"],
        };
        byte[] bytes = PeerDiscoveryReportCodec.Encode(report);
        PeerDiscoveryReport read = PeerDiscoveryReportCodec.Decode(bytes)!;

        Assert.Equal(report.KnownAddresses, read.KnownAddresses);
        Assert.Equal(report, read with { KnownAddresses = report.KnownAddresses });
        for (int at = 0; at < bytes.Length; at++)
        {
            Assert.Null(PeerDiscoveryReportCodec.Decode(bytes[..at]));
            _ = PeerDiscoveryReportCodec.Decode([.. bytes[..at], (byte)~bytes[at], .. bytes[(at + 1)..]]);
        }
    }

    private sealed class Schedule
    {
        private readonly List<Replica> _replicas = [];
        private readonly List<(Replica At, Action Act)> _underWay = [];

        public Schedule(ulong seed)
        {
            Random = new SplittableRandom(seed);
            Voters = Random.Chance(0.3) ? 1 : 3;
            for (int number = Voters + 1 + Random.Next(4); number > 0; number--)
                _replicas.Add(new Replica(this, number));
            Common = Any().Address;
        }

        public SplittableRandom Random { get; }

        public int Voters { get; }

        public string Common { get; }

        public HashSet<long> Proposed { get; } = [];

        public HashSet<long> Ended { get; } = [];

        public Replica Any() => _replicas[Random.Next(_replicas.Count)];

        public void Send(string address, Action<Replica> act)
        {
            Replica at = _replicas.Single(replica => replica.Address == address);
            _underWay.Add((at, () => act(at)));
        }

        public void Run()
        {
            // Stay below the time after which an address that discovery omits is forgotten. The guarantee holds only that long.
            for (int round = 0; round < 40 && (Ended.Count == 0 || Random.Chance(0.9)); round++)
            {
                Replica[] awake = [.. _replicas.Where(replica => Random.Chance(replica.Address == Common ? 0.9 : 0.3 + (round / 100.0)))];
                for (int tick = 0; tick < 6; tick++)
                {
                    Step(awake, 0.7);
                    if (Random.Chance(Proposed.Count > 0 && Ended.Count == 0 ? 0.3 : 0.02))
                        Any().Restart(losesDisk: Random.Chance(0.5));
                }
            }

            for (int tick = 0; tick < 60 || (Ended.Count == 0 && tick < 300); tick++)
                Step([.. _replicas], 1);
        }

        private void Step(Replica[] awake, double chance)
        {
            foreach (Replica replica in awake)
                replica.Finder.Tick();
            foreach ((Replica At, Action Act) due in _underWay.Where(one => awake.Contains(one.At)).OrderBy(_ => Random.NextUInt64()).ToArray())
            {
                if (Random.Chance(chance) && _underWay.Remove(due))
                    due.Act();
            }
        }
    }

    private sealed class Replica : IPeerFinderHost
    {
        private readonly Schedule _schedule;
        private NodeId _self;
        private PeerDiscoveryReport? _bound;

        public Replica(Schedule schedule, int number)
        {
            (_schedule, _self, Address) = (schedule, new NodeId(number), $"10.0.0.{number}:7001");
            Status = StatusWith(Configuration.Empty);
            Start();
        }

        public string Address { get; }

        public PeerFinder Finder { get; private set; } = null!;

        public RaftStatus Status { get; private set; }

        public bool IsRepairingStorage => false;

        public bool IsClusterIdentityCommitted { get; set; }

        public long Incarnation => _self.Value;

        public void Restart(bool losesDisk)
        {
            if (losesDisk && Address != _schedule.Common && Status.Configuration.Voters.IsEmpty)
                (_self, _bound) = (new NodeId(10 + _schedule.Random.Next(int.MaxValue - 10)), null);
            Start();
        }

        public void Hold(long identity, LogIndex at, LogIndex commit) => Status = new RaftStatus
        {
            Self = _self,
            Role = Role.Follower,
            Term = new Term(1),
            VotedFor = NodeId.None,
            Leader = NodeId.None,
            Commit = commit,
            Applied = commit,
            Last = new LogPosition(new Term(1), at),
            Durable = at,
            Base = LogPosition.Zero,
            Configuration = new Configuration([_self], format: LibraryFormatVersions.CombineWithMachineFormats(1, 1).Max) { Identity = identity },
            ConfigurationIndex = at,
            Formats = Status.Formats,
            Peers = [],
            UncommittedBytes = 0,
            RefusedMessages = 0,
            IsQuiesced = false,
            Fault = null,
        };

        private void Start() => Finder = new PeerFinder(
            new PeerFinderOptions
            {
                Self = _self,
                ProcessRunId = (long)_schedule.Random.NextUInt64(),
                InitialVoterCount = _schedule.Voters,
                MayBootstrap = true,
                SupportedFormats = LibraryFormatVersions.CombineWithMachineFormats(1, 1),
                BootstrapsWithNewestFormat = true,
                Address = Address,
                StoredProposalBinding = _bound,
            },
            this,
            new SplittableRandom(_schedule.Random.NextUInt64()));

        public bool IsConnected(NodeId peer) => false;

        public void StartDiscoveryLookup()
        {
            PeerFinder asker = Finder;
            string[] shown = _schedule.Random.Chance(0.02) ? [_schedule.Common, _schedule.Any().Address] : [_schedule.Common];
            _schedule.Send(Address, _ => Unless(asker, () => asker.OnLookupCompleted(shown, "")));
        }

        public void SendProbe(string address, PeerDiscoveryReport request)
        {
            PeerFinder asker = Finder;
            _schedule.Send(address, requested =>
            {
                if (requested == this && asker != Finder)
                    return;
                PeerDiscoveryReport response = requested.Finder.RespondToProbe(request, address);
                _schedule.Send(Address, _ => Unless(asker, () => asker.OnProbeResponse(address, response, Address)));
            });
        }

        public void PersistProposalBinding(PeerDiscoveryReport report) => _schedule.Proposed.Add((_bound = report).BootstrapProposal!.Identity);

        public void Bootstrap(Configuration proposal)
        {
            _schedule.Ended.Add(proposal.Identity);
            Status = StatusWith(proposal);
        }

        public void SubmitMembershipChange(MembershipChange change) => Assert.Fail("Nobody leads.");

        public void SetTransportPeers(IReadOnlyDictionary<NodeId, string> peers)
        {
            // This test sends no Raft messages.
        }

        public void Log(DiscoveryLogKind kind, string message)
        {
            // The test checks only which proposals completed.
        }

        public void ReportClusterMismatch(PeerDiscoveryReport first, PeerDiscoveryReport other)
        {
            // The test checks only which proposals completed.
        }

        public void ReportDuplicateNodeId(PeerDiscoveryReport other) => Assert.Fail("No directory is copied.");

        // A result for a process that has since restarted is dropped.
        private void Unless(PeerFinder asker, Action act)
        {
            if (asker == Finder)
                act();
        }

        private RaftStatus StatusWith(Configuration members) =>
            new RaftCore(new RaftOptions { Self = _self }, new RaftRestore { Configuration = members }, new SplittableRandom(1)).Status;
    }
}
