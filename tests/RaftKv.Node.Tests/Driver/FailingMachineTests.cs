using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="CommandApplier"/>: the error when a state machine throws.</summary>
public sealed class FailingMachineTests
{
    private static readonly NodeId Self = new(1);

    [Theory]
    [InlineData(4, true, 2, "The state machine failed to apply entry 3/9, command 3 of 4 in its batch: no")]
    [InlineData(4, true, 4, "The state machine failed to apply the entries 3/7 to 3/10: no")]
    [InlineData(4, false, 2, "The state machine failed to apply the entries 3/7 to 3/10: no")]
    [InlineData(1, false, 0, "The state machine failed to apply entry 3/7: no")]
    public void The_error_names_the_exact_entry_only_if_the_state_machine_reports_its_progress(
        int commands, bool tells, int throwsAt, string expected)
    {
        Thrower machine = new(tells, throwsAt);
        CommandApplier applier = new(machine, Self, 1, new LogIndex(6));
        Entry[] entries = [.. Enumerable.Range(7, commands).Select(index => EntryAt(index))];
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => applier.Apply([entries]));
        Assert.Equal((RaftKvError.Faulted, expected), (thrown.Error, thrown.Message));
        Assert.Equal(Math.Min(throwsAt, commands), machine.Applications);
    }

    private static Entry EntryAt(int index)
    {
        byte[] envelope = new byte[CommandEnvelopeCodec.HeaderBytes + 1];
        CommandEnvelopeCodec.WriteHeader(envelope, Self, 1, index);
        return new Entry(new LogPosition(new Term(3), new LogIndex(index)), EntryKind.Command, envelope);
    }

    private sealed class Thrower(bool tells, int throwsAt) : IStateMachine
    {
        public LogPosition Applied => default;

        public LogPosition Durable => default;

        public bool CheckpointDue => false;

        public int Applications { get; private set; }

        public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
        {
            for (int i = 0; i <= commands.Length; i++)
            {
                if (tells)
                    results.Begin(i);
                if (i == throwsAt)
                    throw new InvalidOperationException("no");
                Applications++;
            }
        }

        public void Checkpoint()
        {
        }
    }
}
