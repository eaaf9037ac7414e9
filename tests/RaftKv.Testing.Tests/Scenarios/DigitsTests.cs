using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>A user's machine that is right is never accused, also where the simulator distorts what it is given.</summary>
public sealed class DigitsTests
{
    [Fact]
    public void A_correct_state_machine_passes_under_all_faults() =>
        new Simulation(() => new Workload()).Check(1, (ulong)Seeds.QuickRounds(60));

    [Fact]
    public void The_simulation_detects_a_buggy_state_machine()
    {
        SimulationException found = Assert.Throws<SimulationException>(() => new Simulation(() => new Workload(largest: 10)).Check(1, 60));

        Assert.Contains("is more than", found.Message, StringComparison.Ordinal);
    }

    private sealed class Workload(int largest = 9) : MachineWorkload<DigitsMachine>
    {
        protected override int BatchFingerprintsMax => 10_000;

        protected override DigitsMachine Open(IStorageDirectory directory) => new(directory);

        protected override Task ActAsync(SimulatedClient<DigitsMachine> client)
        {
            SplittableRandom random = client.Random;
            return random.Chance(0.3) ? client.ReadAsync(Check) : client.ProposeAsync(new[] { (byte)(largest - random.Next(2)) });
        }

        protected override void Check(DigitsMachine machine)
        {
            if (machine.Sum > 9 * machine.Count)
                throw new InvalidOperationException($"{machine.Sum} is more than {machine.Count} digits make.");
        }

        protected override string Fingerprint(DigitsMachine machine) => $"{machine.Applied} {machine.Sum} {machine.Count}";
    }
}
