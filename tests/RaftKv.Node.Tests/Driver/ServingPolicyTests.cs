using RaftKv.Node.Driver.Serving;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: docs/internals/architecture.md, "When a member serves".</summary>
public sealed class ServingPolicyTests
{
    private const int FlagCount = 14;

    private static readonly ReadinessFacts CaughtUpVoter = new() { HasLeader = true, IsCaughtUp = true, IsMember = true, HasHadIntendedRole = true };

    private static readonly Dictionary<string, ServingFacts> Situations = new()
    {
        ["healthy"] = default,
        ["stopped"] = new() { IsStopped = true },
        ["draining"] = new() { IsDraining = true },
        ["drained follower"] = new() { IsDraining = true, IsApplicationDrained = true },
        ["drained leader"] = new() { IsDraining = true, IsApplicationDrained = true, IsLeader = true },
        ["stop requested"] = new() { IsStopRequested = true, IsApplicationDrained = true },
        ["list in question"] = new() { ListCheck = MemberListCheck.Pending },
        ["list outdated"] = new() { ListCheck = MemberListCheck.Outdated },
        ["log repair"] = new() { Repair = RepairKind.Log },
        ["log repair, draining"] = new() { Repair = RepairKind.Log, IsDraining = true },
        ["log repaired"] = new() { Repair = RepairKind.Log, IsRepairFinished = true },
        ["rebuild"] = new() { Repair = RepairKind.State },
        ["untrusted follower"] = new() { IsStateUntrusted = true },
        ["untrusted again"] = new() { IsStateUntrusted = true, HasUsedUpRebuilds = true },
        ["untrusted leader"] = new() { IsStateUntrusted = true, IsLeader = true },
        ["installing"] = new() { IsInstallingSnapshot = true },
        ["gap"] = new() { HasGap = true },
        ["former witness"] = new() { HasGap = true, LacksExpectedData = true },
        ["on trial"] = new() { HasGap = true, IsOnTrial = true },
        ["setting aside"] = new() { HasGap = true, IsOnTrial = true, Repair = RepairKind.SetAside },
    };

    // The columns: the refusals of a request, a change of membership and a snapshot; the part in Raft; the next action; why it is not ready.
    [Theory]
    [InlineData("healthy", "None None None Full Run None")]
    [InlineData("stopped", "Stopped Stopped Stopped None None Stopped")]
    [InlineData("draining", "None None None Full Run Stopping")]
    [InlineData("drained follower", "Stopping Stopping None Full Run Stopping")]
    [InlineData("drained leader", "None None None Full Run Stopping")]
    [InlineData("stop requested", "Stopping Stopping None Full Run Stopping")]
    [InlineData("list in question", "None None None None AwaitPeers NoLeader")]
    [InlineData("list outdated", "OutdatedList OutdatedList OutdatedList None BeReplaced NoLeader")]
    [InlineData("log repair", "RepairingLog RepairingLog RepairingLog Observes ContinueRepair RepairingLog")]
    [InlineData("log repair, draining", "RepairingLog RepairingLog RepairingLog Observes ContinueRepair Stopping")]
    [InlineData("log repaired", "RepairingLog RepairingLog RepairingLog Observes BeReplaced RepairingLog")]
    [InlineData("rebuild", "RebuildingState RebuildingState RebuildingState Observes ContinueRepair RebuildingState")]
    [InlineData("untrusted follower", "RebuildingState RebuildingState RebuildingState Full BeginRebuild RebuildingState")]
    [InlineData("untrusted again", "RebuildingState RebuildingState RebuildingState Full GiveUp RebuildingState")]
    [InlineData("untrusted leader", "RebuildingState RebuildingState RebuildingState Full TransferLeadership RebuildingState")]
    [InlineData("installing", "None None None HeartbeatsOnly AwaitInstallation CatchingUp")]
    [InlineData("gap", "None None DataGap Full Run DataGap")]
    [InlineData("former witness", "FormerWitness None DataGap Full Run FormerWitness")]
    [InlineData("on trial", "FormerWitness None DataGap Observes Run FormerWitness")]
    [InlineData("setting aside", "FormerWitness FormerWitness FormerWitness Observes ContinueRepair FormerWitness")]
    public void Each_situation_has_its_decision(string situation, string expected)
    {
        ServingDecision decision = ServingPolicy.Decide(Situations[situation]);
        Assert.Equal(
            expected,
            $"{decision.RequestRefusal} {decision.MembershipChangeRefusal} {decision.SnapshotRefusal} {decision.Participation} {decision.NextAction} "
            + $"{ServingPolicy.FindUnreadiness(Situations[situation], CaughtUpVoter)}");
    }

    [Fact]
    public void A_member_with_untrusted_data_never_serves() => AssertAll(
        static facts => facts.IsStateUntrusted || facts.Repair != RepairKind.None || facts.ListCheck == MemberListCheck.Outdated,
        static decision => decision is { RequestRefusal: not NotServingReason.None, SnapshotRefusal: not NotServingReason.None, IsSettled: false });

    [Fact]
    public void A_member_with_a_gap_never_campaigns_completes_a_request_or_sends_its_state() => AssertAll(
        static facts => facts.HasGap,
        static decision => decision is { MayLead: false, HoldsAcceptedRequests: true, SnapshotRefusal: not NotServingReason.None });

    [Fact]
    public void A_member_that_repairs_its_log_or_doubts_its_list_never_votes() => AssertAll(
        static facts => facts.Repair != RepairKind.None || facts.ListCheck != MemberListCheck.Trusted,
        static decision => decision is { Participation: RaftParticipation.None or RaftParticipation.Observes, MayLead: false, RunsCore: false });

    [Fact]
    public void A_stopped_member_does_nothing() => AssertAll(
        static facts => facts.IsStopped,
        static decision => decision is
        {
            MembershipChangeRefusal: NotServingReason.Stopped, Participation: RaftParticipation.None, NextAction: DriverAction.None,
        });

    [Fact]
    public void A_ready_member_serves() => AssertAll(
        static facts => ServingPolicy.FindUnreadiness(facts, CaughtUpVoter) == NotServingReason.None,
        static decision => decision == ServingPolicy.Decide(default));

    // A draining member still serves, and an outdated list lasts only until the driver is replaced.
    [Fact]
    public void A_refused_request_and_the_readiness_give_the_same_reason() => Assert.Empty(AllFacts()
        .Where(static facts =>
            ServingPolicy.Decide(facts).RequestRefusal is var refusal and not (NotServingReason.None or NotServingReason.OutdatedList)
            && (!facts.IsDraining || refusal == NotServingReason.Stopping) && refusal != ServingPolicy.FindUnreadiness(facts, CaughtUpVoter))
        .Take(3));

    [Fact]
    public void A_member_is_ready_only_as_a_full_member_that_has_caught_up_with_a_leader()
    {
        IEnumerable<ReadinessFacts> all = Enumerable.Range(0, 64).Select(static bits => new ReadinessFacts
        {
            IsListedAsWitness = IsSet(bits, 0),
            HasLeader = IsSet(bits, 1),
            IsPartiallyRestored = IsSet(bits, 2),
            IsCaughtUp = IsSet(bits, 3),
            IsMember = IsSet(bits, 4),
            HasHadIntendedRole = IsSet(bits, 5),
        });

        Assert.Equal([CaughtUpVoter], all.Where(static readiness => ServingPolicy.FindUnreadiness(default, readiness) == NotServingReason.None));
    }

    [Theory]
    [InlineData(true, false, nameof(DamageResponse.DistrustState))]
    [InlineData(true, true, nameof(DamageResponse.DistrustState))]
    [InlineData(false, false, nameof(DamageResponse.ServeUndamagedParts))]
    [InlineData(false, true, nameof(DamageResponse.Stop))]
    public void Only_the_only_copy_serves_despite_damage(bool hasOtherCopy, bool isApplyHalted, string expected) =>
        Assert.Equal(expected, $"{ServingPolicy.RespondToDamage(hasOtherCopy, isApplyHalted)}");

    private static void AssertAll(Func<ServingFacts, bool> applies, Func<ServingDecision, bool> holds)
    {
        ServingFacts[] cases = [.. AllFacts().Where(applies)];
        Assert.NotEmpty(cases);
        Assert.Empty(cases.Where(facts => !holds(ServingPolicy.Decide(facts))).Take(3));
    }

    private static IEnumerable<ServingFacts> AllFacts() =>
        from listCheck in Enum.GetValues<MemberListCheck>()
        from repair in Enum.GetValues<RepairKind>()
        from bits in Enumerable.Range(0, 1 << FlagCount)
        select new ServingFacts
        {
            ListCheck = listCheck,
            Repair = repair,
            IsStopped = IsSet(bits, 0),
            IsStopRequested = IsSet(bits, 1),
            IsDraining = IsSet(bits, 2),
            IsApplicationDrained = IsSet(bits, 3),
            IsLeader = IsSet(bits, 4),
            IsRepairFinished = IsSet(bits, 5),
            StartedDistrusted = IsSet(bits, 6),
            IsStateUntrusted = IsSet(bits, 7),
            HasUsedUpRebuilds = IsSet(bits, 8),
            IsInstallingSnapshot = IsSet(bits, 9),
            IsWitness = IsSet(bits, 10),
            HasGap = IsSet(bits, 11),
            LacksExpectedData = IsSet(bits, 12),
            IsOnTrial = IsSet(bits, 13),
        };

    private static bool IsSet(int bits, int index) => (bits & (1 << index)) != 0;
}
