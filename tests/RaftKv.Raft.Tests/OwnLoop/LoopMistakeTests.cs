using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Tests.OwnLoop;

/// <summary>Source: docs/using/raft-loop.md: a mistake of the loop is impossible with <see cref="RaftCore.Create"/>, or is named.</summary>
public sealed class LoopMistakeTests
{
    private static readonly RaftOptions Options = new() { Self = new NodeId(1), Session = 5, Incarnation = 7 };
    private static readonly Configuration Alone = new([new NodeId(1)]);
    private static readonly Configuration Pair = new([new NodeId(1), new NodeId(2)]);
    private static readonly HardState TermTwo = new(new Term(2), NodeId.None, LogIndex.Zero);
    private static readonly MessageHeader FromLeader = new(default, new NodeId(2), new NodeId(1), new Term(2), 0);

    [Theory]
    [InlineData(0, 7, "Session is 0")]
    [InlineData(5, 0, "Incarnation is 0")]
    public void A_session_and_an_incarnation_are_required_but_not_by_the_constructor(long session, long incarnation, string message)
    {
        RaftOptions options = new() { Self = new NodeId(1), Session = session, Incarnation = incarnation };

        AssertRefused(message, () => RaftCore.Create(options, default, default, Alone, [], default));
        Assert.Equal(Role.Follower, new RaftCore(options, new RaftRestore { Configuration = Alone }, new SplittableRandom(1)).Role);
    }

    [Fact]
    public void A_restarted_member_finds_the_added_members_in_its_entries_and_does_not_lead_alone()
    {
        Entry[] entries = [Noop(1, 1), Noop(1, 2), new(At(1, 3), EntryKind.Configuration, ConfigurationCodec.Encode(Pair)), Noop(2, 4)];

        RaftCore core = RaftCore.Create(Options, TermTwo, At(1, 2), Alone, entries, new LogIndex(2));

        Assert.Empty(Run(core, 50));
        Assert.Equal((2, At(2, 4)), (core.Status.Configuration.Voters.Length, core.Status.Last));
        Assert.NotEqual(Role.Leader, core.Role);
    }

    [Fact]
    public void Stored_parts_that_do_not_fit_together_are_refused()
    {
        Entry[][] brokenLogs = [[Noop(1, 3)], [Noop(1, 2), Noop(2, 2)], [Noop(2, 2), Noop(1, 3)], [Noop(2, 1), Noop(2, 2)]];
        foreach (Entry[] entries in brokenLogs)
            AssertRefused("cannot follow", () => RaftCore.Create(Options, TermTwo, At(1, 1), Alone, entries, new LogIndex(1)));
        Entry withoutPayload = new(At(1, 1), EntryKind.Configuration, default);
        AssertRefused("unreadable", () => RaftCore.Create(Options, TermTwo, default, Alone, [withoutPayload], default));
        AssertRefused("no voters", () => RaftCore.Create(Options, TermTwo, At(1, 1), Configuration.Empty, [], new LogIndex(1)));
        AssertRefused("PersistBatch.HardState", () => RaftCore.Create(Options, default, default, Alone, [Noop(1, 1)], default));
        AssertRefused("was committed", () => RaftCore.Create(Options, TermTwo with { Commit = new LogIndex(1) }, default, Alone, [], default));
        AssertRefused("at index 0", () => RaftCore.Create(Options, TermTwo, At(1, 1), Alone, [], default));
        AssertRefused("at index 2", () => RaftCore.Create(Options, TermTwo, At(1, 1), Alone, [], new LogIndex(2)));
    }

    [Theory]
    [InlineData(LoopWarningKind.PersistOverdue, "Call Persisted")]
    [InlineData(LoopWarningKind.ApplyOverdue, "Call Applied")]
    [InlineData(LoopWarningKind.LogReadOverdue, "Call LogRead")]
    public void An_overdue_completion_is_named_once_and_may_still_arrive(LoopWarningKind kind, string advice)
    {
        RaftCore core = RaftCore.Create(Options, TermTwo, default, Alone, [Noop(1, 1)], default);
        List<Action> late = [];

        Assert.Empty(Run(core, 100, kind, late));
        LoopWarning warning = Assert.Single(Run(core, 400, kind, late));

        Assert.Equal(kind, warning.Kind);
        Assert.Contains(advice, warning.Message, StringComparison.Ordinal);
        late.ForEach(complete => complete());
        Assert.Empty(Run(core, 400));
        Assert.Equal((Role.Leader, core.Status.Last.Index), (core.Role, core.Status.Applied));
    }

    [Theory]
    [InlineData(7, 1, 1)]
    [InlineData(7, 400, 1)]
    [InlineData(0, 400, 1)]
    [InlineData(0, 50, 0)]
    [InlineData(6, 400, 0)]
    public void Lost_entries_are_named_once_unless_the_member_awaits_readmission(long recordedDisk, int heartbeats, int expectedWarnings)
    {
        Configuration members = new(Pair.Voters, incarnations: recordedDisk == 0 ? [] : [new MemberIncarnation(Options.Self, recordedDisk)]);
        RaftCore core = RaftCore.Create(Options, TermTwo, default, members, [], default);
        List<LoopWarning> warnings = [];

        for (int round = 1; round <= heartbeats; round++)
        {
            Assert.Equal(ReceiveStatus.IndexPastEnd, core.Receive(new Heartbeat { Header = FromLeader, Commit = new LogIndex(5), Round = round }));
            warnings.AddRange(Run(core, 1));
        }

        Assert.Equal(expectedWarnings, warnings.Count);
        Assert.All(warnings, static warning => Assert.Contains("new incarnation", warning.Message, StringComparison.Ordinal));
    }

    [Fact]
    public void A_core_from_the_constructor_emits_no_warning() => Assert.Empty(
        Run(new RaftCore(Options, new RaftRestore { Configuration = Alone }, new SplittableRandom(1)), 400, LoopWarningKind.PersistOverdue, []));

    [Fact]
    public void A_snapshot_is_overdue_only_without_progress()
    {
        RaftCore core = Follower();
        core.Receive(new SnapshotOffer { Header = FromLeader, AtLeast = At(2, 9), Configuration = Pair });
        for (int bytes = 1; bytes <= 3; bytes++)
        {
            Assert.Empty(Run(core, 90));
            core.SnapshotProgressed(bytes);
        }

        Assert.Equal(LoopWarningKind.SnapshotOverdue, Assert.Single(Run(core, 400)).Kind);
    }

    [Theory]
    [InlineData(100_000, 1, null)]
    [InlineData(34_465, 2, null)]
    [InlineData(165_536, 2, null)]
    [InlineData(100_000, 2, LoopWarningKind.RequestIdReused)]
    [InlineData(34_464, 2, LoopWarningKind.RequestIdOutsideWindow)]
    [InlineData(-1, 2, LoopWarningKind.RequestIdOutsideWindow)]
    public void A_request_ID_that_the_leader_would_drop_is_named_but_a_retry_is_not(long id, byte payload, LoopWarningKind? expected)
    {
        RaftCore core = Follower();
        core.Propose(100_000, new byte[] { 1 });
        Assert.Empty(Run(core, 1));

        Assert.Equal(ProposeStatus.Forwarded, core.Propose(id, new[] { payload }).Status);

        Assert.Equal(expected, Run(core, 1).SingleOrDefault()?.Kind);
    }

    [Fact]
    public void A_completion_of_work_that_the_core_never_gave_out_faults_it_with_advice()
    {
        AssertFaults("Applied(9), but Ready.Apply has delivered entries only through 0", core => core.Applied(new LogIndex(9)));
        AssertFaults("Call Applied first", core => core.Compacted(At(2, 9)));
        AssertFaults("Check ShouldInstallSnapshot first", core => core.SnapshotInstalled(At(3, 9), Pair));
    }

    private static LogPosition At(long term, long index) => new(new Term(term), new LogIndex(index));

    private static Entry Noop(long term, long index) => new(At(term, index), EntryKind.Noop, default);

    private static RaftCore Follower()
    {
        RaftCore core = RaftCore.Create(Options, TermTwo, default, Pair, [], default);
        core.Receive(new Heartbeat { Header = FromLeader, Commit = LogIndex.Zero, Round = 0 });
        return core;
    }

    private static void AssertRefused(string message, Func<RaftCore> create) =>
        Assert.Contains(message, Assert.Throws<ArgumentException>(create).Message, StringComparison.Ordinal);

    private static void AssertFaults(string message, Action<RaftCore> mistake)
    {
        RaftCore core = Follower();
        mistake(core);
        Assert.Contains(message, Assert.IsType<CoreFaulted>(Assert.Single(core.TakeReady().Events.ToArray())).Reason, StringComparison.Ordinal);
    }

    // Runs a loop that puts one kind of completion aside, and returns the warnings.
    private static List<LoopWarning> Run(RaftCore core, int ticks, LoopWarningKind? withheld = null, List<Action>? late = null)
    {
        List<LoopWarning> warnings = [];
        for (int tick = 0; tick < ticks; tick++)
        {
            core.Tick();
            while (core.HasReady)
            {
                Ready ready = core.TakeReady();
                warnings.AddRange(ready.Events.ToArray().OfType<LoopWarning>());
                Complete(LoopWarningKind.PersistOverdue, () => core.Persisted(ready.Number));
                foreach (Entry entry in ready.Apply.Span)
                    Complete(LoopWarningKind.ApplyOverdue, () => core.Applied(entry.Index));
                foreach (LogRange range in ready.ReadLog.Span)
                    Complete(LoopWarningKind.LogReadOverdue, () => core.LogRead(range, new[] { Noop(1, 1) }));
            }
        }
        return warnings;

        void Complete(LoopWarningKind kind, Action complete)
        {
            if (kind == withheld)
                late!.Add(complete);
            else
                complete();
        }
    }
}
