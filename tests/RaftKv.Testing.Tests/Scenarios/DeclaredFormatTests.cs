using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>A simulated machine is handed commands of the formats that its workload declares, and of no others.</summary>
public sealed class DeclaredFormatTests
{
    [Long]
    [Fact]
    public void A_state_machine_that_declares_no_formats_sees_only_the_first_format()
    {
        SortedSet<int> seen = [];
        new Simulation(() => new Undeclared(seen)).Check(1, 6);

        Assert.Equal([1], seen);
    }

    [Long]
    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 2)]
    [InlineData(3, 7)]
    public void A_state_machine_sees_exactly_its_declared_range_of_formats(int min, int max)
    {
        SortedSet<int> seen = [];
        new Simulation(() => new Declared(seen, min, max)).Check(1, 12);

        Assert.Equal((min, max), (seen.Min, seen.Max));
    }

    [Fact]
    public void A_FormatMin_above_FormatMax_is_rejected()
    {
        InvalidOperationException refused = Assert.Throws<InvalidOperationException>(() => new Simulation(() => new Declared([], 3, 2)).Run(1));

        Assert.Contains("FormatMin is 3 and its FormatMax 2", refused.Message, StringComparison.Ordinal);
    }

    private sealed class Machine(SortedSet<int> seen) : IStateMachine
    {
        public LogPosition Applied { get; private set; }

        public LogPosition Durable => default;

        public bool CheckpointDue => false;

        public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
        {
            foreach (Command command in commands)
            {
                seen.Add(command.Format);
                Applied = command.Position;
            }
        }

        public void Checkpoint()
        {
        }
    }

    private class Undeclared(SortedSet<int> seen) : MachineWorkload<Machine>
    {
        protected override Machine Open(IStorageDirectory directory) => new(seen);

        protected override Task ActAsync(SimulatedClient<Machine> client) => client.ProposeAsync(new byte[] { 1 });

        protected override void Check(Machine machine)
        {
        }

        protected override string Fingerprint(Machine machine) => $"{machine.Applied}";
    }

    private sealed class Declared(SortedSet<int> seen, int min, int max) : Undeclared(seen)
    {
        protected override int FormatMin => min;

        protected override int FormatMax => max;
    }
}
