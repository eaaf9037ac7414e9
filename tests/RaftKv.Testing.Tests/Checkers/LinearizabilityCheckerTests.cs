using RaftKv.Raft;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Tests.Checkers;

/// <summary>The checker agrees with trying every order, and explains what it rejects with the smallest part.</summary>
public sealed class LinearizabilityCheckerTests
{
    [Fact]
    public void The_verdict_matches_a_brute_force_search()
    {
        int[] verdicts = new int[2];
        for (ulong seed = 1; seed <= 6000; seed++)
        {
            List<TimedCall<StoreCall, StoreAnswer>> history = SmallHistories.Draw(new SplittableRandom(seed));
            StoreModel model = new(history.Select(call => call.Call));
            bool expected = BruteForce.IsLinearizable(model, history);

            LinearizabilityOutcome outcome = LinearizabilityChecker.Check(model, history).Outcome;

            Assert.True(expected == (outcome == LinearizabilityOutcome.Linearizable),
                $"Seed {seed}: {outcome}\n{string.Join('\n', history)}");
            verdicts[expected ? 1 : 0]++;
        }
        Assert.All(verdicts, count => Assert.True(count > 500, $"{verdicts[0]} bad and {verdicts[1]} good histories are too one-sided"));
    }

    [Fact]
    public void The_counterexample_is_not_linearizable_and_needs_every_one_of_its_reads()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(1000); seed++)
        {
            List<TimedCall<StoreCall, StoreAnswer>> history = SmallHistories.Draw(new SplittableRandom(seed));
            StoreModel model = new(history.Select(call => call.Call));
            LinearizabilityVerdict<StoreCall, StoreAnswer> verdict = LinearizabilityChecker.Check(model, history);
            if (verdict.Outcome != LinearizabilityOutcome.NotLinearizable)
                continue;
            Assert.False(BruteForce.IsLinearizable(model, verdict.Offending));
            foreach (TimedCall<StoreCall, StoreAnswer> read in verdict.Offending.Where(call => call.Call.IsReadOnly))
                Assert.True(BruteForce.IsLinearizable(model, [.. verdict.Offending.Where(call => call != read)]));
        }
    }

    [Fact]
    public void Independent_keys_are_checked_separately_so_long_histories_are_cheap()
    {
        List<TimedCall<StoreCall, StoreAnswer>> history = [];
        for (int i = 0; i < 20_000; i++)
        {
            StoreCall put = StoreCall.Parse($"put k{i % 50} {i}");
            history.Add(new TimedCall<StoreCall, StoreAnswer>(put, i * 10, (i * 10) + 55, StoreAnswer.Parse("1 + .")));
        }

        LinearizabilityVerdict<StoreCall, StoreAnswer> verdict =
            LinearizabilityChecker.Check(new StoreModel(history.Select(call => call.Call)), history);

        Assert.Equal(LinearizabilityOutcome.Linearizable, verdict.Outcome);
        Assert.Equal(20_000, verdict.Steps);
    }

    [Fact]
    public void A_read_of_a_value_that_was_never_written_is_not_linearizable()
    {
        TimedCall<StoreCall, StoreAnswer> read = new(StoreCall.Parse("range a z"), 1, 2, StoreAnswer.Parse("1 + x=1"));

        LinearizabilityVerdict<StoreCall, StoreAnswer> verdict = LinearizabilityChecker.Check(new StoreModel([read.Call]), [read]);

        Assert.Equal(LinearizabilityOutcome.NotLinearizable, verdict.Outcome);
    }

    [Fact]
    public void Writes_with_unknown_outcomes_that_overwrite_each_other_are_checked_in_quadratic_steps()
    {
        (LinearizabilityVerdict<StoreCall, StoreAnswer> verdict, int calls) = Evaluate(i => "put x " + i, "get x", "1 + never");

        Assert.Equal(LinearizabilityOutcome.NotLinearizable, verdict.Outcome);
        Assert.InRange(verdict.Steps, calls, calls * calls);
    }

    [Fact]
    public void A_search_that_exceeds_its_step_limit_is_undecided()
    {
        // Every subset of them would be seen, and none was.
        (LinearizabilityVerdict<StoreCall, StoreAnswer> verdict, int calls) = Evaluate(i => $"put x{i} 1", "range x y", "1 + y=1");

        Assert.Equal(LinearizabilityOutcome.Undecided, verdict.Outcome);
        Assert.Equal(calls, verdict.Offending.Count);
    }

    [Fact]
    public void An_undecided_key_does_not_hide_a_violation_on_another_key()
    {
        List<TimedCall<StoreCall, StoreAnswer>> history = Pending(i => $"put x{i} 1");
        history.Add(new(StoreCall.Parse("range x y"), 100, 101, StoreAnswer.Parse("1 + y=1")));
        history.Add(new(StoreCall.Parse("get z"), 102, 103, StoreAnswer.Parse("1 + never")));

        LinearizabilityVerdict<StoreCall, StoreAnswer> verdict =
            LinearizabilityChecker.Check(new StoreModel(history.Select(call => call.Call)), history, stepsMax: 10_000);

        Assert.Equal(LinearizabilityOutcome.NotLinearizable, verdict.Outcome);
        Assert.Equal("get z", Assert.Single(verdict.Offending).Call.ToString());
    }

    [Fact]
    public void Minimizing_a_violation_costs_little_more_than_finding_it()
    {
        // The answers leave one order. As long as they are not known, which is so in every shorter beginning, each subset is possible.
        List<TimedCall<int, long>> history = [.. Enumerable.Range(0, 40).Select(bit => new TimedCall<int, long>(bit, bit, 200 + bit, bit))];
        history.Add(new TimedCall<int, long>(Bits.Read, 100, 101, -1));
        Bits model = new();

        LinearizabilityVerdict<int, long> verdict = LinearizabilityChecker.Check(model, history);

        Assert.Equal(LinearizabilityOutcome.NotLinearizable, verdict.Outcome);
        Assert.Contains(verdict.Offending, call => call.Call == Bits.Read);
        Assert.InRange(model.Applied, verdict.Steps, 500_000);
    }

    // Bits that calls set; each is told how many were set before.
    private sealed class Bits : SequentialModel<long, int, long>
    {
        public const int Read = -1;

        public long Applied { get; private set; }

        public override long Initial => 0;

        public override long Apply(long state, int call, out long answer)
        {
            Applied++;
            answer = call == Read ? state : long.PopCount(state);
            return call == Read ? state : state | (1L << call);
        }

        public override bool Agrees(long correct, long seen) => correct == seen;

        public override bool IsReadOnly(int call) => call == Read;
    }

    // Twenty calls of unknown fate, none of which explains what is read after them.
    private static (LinearizabilityVerdict<StoreCall, StoreAnswer> Verdict, int Calls) Evaluate(
        Func<int, string> pending, string read, string seen)
    {
        List<TimedCall<StoreCall, StoreAnswer>> history =
        [
            .. Pending(pending),
            new(StoreCall.Parse(read), 100, 101, StoreAnswer.Parse(seen)),
        ];
        return (LinearizabilityChecker.Check(new StoreModel(history.Select(call => call.Call)), history, stepsMax: 10_000), history.Count);
    }

    private static List<TimedCall<StoreCall, StoreAnswer>> Pending(Func<int, string> call) =>
    [
        .. Enumerable.Range(0, 20).Select(i => new TimedCall<StoreCall, StoreAnswer>(StoreCall.Parse(call(i)), i, long.MaxValue, null)),
    ];

    [Fact]
    public void The_checker_works_with_a_custom_model()
    {
        TimedCall<int, int>[] good = [new(5, 0, 10, 5), new(3, 1, 9, 8), new(0, 11, 12, 8)];
        TimedCall<int, int>[] bad = [new(5, 0, 10, 5), new(3, 11, 12, 3)];

        Assert.Equal(LinearizabilityOutcome.Linearizable, LinearizabilityChecker.Check(new Adder(), good).Outcome);
        Assert.Equal(LinearizabilityOutcome.NotLinearizable, LinearizabilityChecker.Check(new Adder(), bad).Outcome);
    }

    // A number that calls add to; each is told the sum.
    private sealed class Adder : SequentialModel<int, int, int>
    {
        public override int Initial => 0;

        public override int Apply(int state, int call, out int answer) => answer = state + call;

        public override bool Agrees(int correct, int seen) => correct == seen;
    }
}
