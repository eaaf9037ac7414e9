using System.Globalization;
using System.Text.RegularExpressions;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>The simulator reports a state machine that uses random numbers as one whose states differ.</summary>
public sealed class NondeterminismTests
{
    private const int Budget = 10_000;

    private static readonly SwarmOptions NoFaults =
        new() { Members = 3, RunMicros = 8_000_000, ActionsPerSecond = 30, FaultsPerSecond = new Dictionary<string, double>() };

    [Fact]
    public void A_random_machine_is_named_in_every_seed_in_which_two_members_are_compared_after_a_random_command()
    {
        int seeds = Seeds.QuickRounds(60);
        int named = 0;
        int exposed = 0;
        for (ulong seed = 1; seed <= (ulong)seeds; seed++)
        {
            SumWorkload workload = new(randomShare: 0.05, Budget);
            ScenarioResult result = new Simulation(() => workload).Run(seed);
            string? failure = result.Failure;
            exposed += result.Scenario.Members > 1 && workload.FirstRandomIndex != long.MaxValue ? 1 : 0;
            if (failure is null && !workload.WasComparedAfterRandomCommand)
                continue;
            Assert.Contains("The states differ", failure, StringComparison.Ordinal);
            named++;
        }
        TestContext.Current.TestOutputHelper?.WriteLine($"Named in {named} of {seeds} seeds. {exposed} had several members and a random command.");
        Assert.InRange(named, 1, seeds);
    }

    [Fact]
    public void The_failure_has_the_last_equal_and_the_first_differing_index()
    {
        SumWorkload workload = new(randomShare: 0.05, Budget);

        string? failure = RunWithoutFaults(workload);

        Match match = Regex.Match(failure ?? "", @"The states differ at index (\d+), and were last equal at index (\d+)");
        Assert.True(match.Success, failure);
        long index = workload.FirstRandomIndex;
        Assert.InRange(long.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture), index, index + 10);
        Assert.InRange(long.Parse(match.Groups[2].Value, CultureInfo.InvariantCulture), index - 10, index - 1);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public void Without_a_budget_left_the_end_of_the_run_reports_that_the_states_differ(int budget)
    {
        string? failure = RunWithoutFaults(new SumWorkload(randomShare: 0.05, budget));

        Assert.Contains("The states differ among members", failure, StringComparison.Ordinal);
        Assert.DoesNotContain("no progress", failure, StringComparison.Ordinal);
    }

    [Fact]
    public void A_deterministic_machine_passes_and_comparing_does_not_change_its_run()
    {
        Simulation compared = new(() => new SumWorkload(randomShare: 0, Budget));

        compared.Check(1, (ulong)Seeds.QuickRounds(30));

        Assert.Equal(new Simulation(() => new SumWorkload(randomShare: 0, budget: 0)).Run(1).TraceHash, compared.Run(1).TraceHash);
    }

    private static string? RunWithoutFaults(SumWorkload workload)
    {
        Simulation simulation = new(() => workload);
        return simulation.Run(simulation.Scenario(1, NoFaults)).Failure;
    }

    private sealed class SumWorkload(double randomShare, int budget) : MachineWorkload<SumMachine>
    {
        // All members draw from it, so each gets other numbers, and yet a run can be repeated.
        private readonly SplittableRandom _random = new(1);
        private readonly Dictionary<LogPosition, long> _sumsAfterBatches = [];

        public long FirstRandomIndex { get; private set; } = long.MaxValue;

        public bool WasComparedAfterRandomCommand { get; private set; }

        protected override int BatchFingerprintsMax => budget;

        protected override SumMachine Open(IStorageDirectory directory) => new(DrawNumber) { CheckpointBytes = 2000 };

        protected override Task ActAsync(SimulatedClient<SumMachine> client) =>
            client.ProposeAsync(BitConverter.GetBytes(client.Random.Chance(randomShare)));

        // It runs after every batch, so it notices a comparison that the simulator has left out.
        protected override void Check(SumMachine machine)
        {
            if (Nodes.Any(node => node.Machine == machine && !IsDamaged(node)) && !_sumsAfterBatches.TryAdd(machine.Applied, machine.Sum))
                WasComparedAfterRandomCommand |= _sumsAfterBatches[machine.Applied] != machine.Sum;
        }

        protected override string Fingerprint(SumMachine machine) => $"{machine.Applied} {machine.Sum}";

        private long DrawNumber(LogIndex index)
        {
            FirstRandomIndex = Math.Min(FirstRandomIndex, index.Value);
            return _random.Next(int.MaxValue);
        }
    }

    private sealed class SumMachine(Func<LogIndex, long> drawNumber) : InMemoryStateMachine
    {
        public long Sum { get; private set; }

        protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
        {
            Sum += BitConverter.ToBoolean(command) ? drawNumber(Applied.Index) : 1;
            return default;
        }

        protected override void Save(Stream destination) => destination.Write(BitConverter.GetBytes(Sum));

        protected override void Load(Stream source) => Sum = new BinaryReader(source).ReadInt64();
    }
}
