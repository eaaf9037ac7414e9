using System.Buffers.Binary;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>A user's machine: adds digits up and counts them, and takes anything but a digit for the end of the world.</summary>
internal sealed class DigitsMachine : ISnapshotMachine, IAttestedMachine
{
    private const string Name = "digits";
    private const int StateBytes = 4 * sizeof(long);
    private readonly IStorageDirectory _directory;

    public DigitsMachine(IStorageDirectory directory)
    {
        _directory = directory;
        if (!directory.Exists(Name))
            return;
        using IStorageFile file = directory.Open(Name);
        byte[] state = new byte[StateBytes];
        file.ReadExactly(0, state);
        Take(state);
    }

    public long Sum { get; private set; }

    public long Count { get; private set; }

    public LogPosition Applied { get; private set; }

    public LogPosition Durable { get; private set; }

    public bool CheckpointDue => Applied.Index.Value >= Durable.Index.Value + 20;

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        for (int i = 0; i < commands.Length; i++)
        {
            results.Begin(i);
            byte digit = commands[i].Payload.Span[0];
            if (digit > 99)
                throw new InvalidOperationException($"{digit} is no digit.");
            (Sum, Count, Applied) = (Sum + digit, Count + 1, commands[i].Position);
        }
    }

    public void Checkpoint()
    {
        Save(State());
        Durable = Applied;
    }

    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format) => new WholeSlice(State());

    public IMachineSnapshot OpenSnapshot() => new Snapshot(Applied, State());

    public IMachineReceiver BeginReceive() => new Receiver(this);

    private byte[] State()
    {
        byte[] state = new byte[StateBytes];
        long[] numbers = [Applied.Term.Value, Applied.Index.Value, Sum, Count];
        for (int i = 0; i < numbers.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(state.AsSpan(i * sizeof(long)), numbers[i]);
        return state;
    }

    private void Take(byte[] state)
    {
        long Number(int location) => BinaryPrimitives.ReadInt64LittleEndian(state.AsSpan(location * sizeof(long)));
        Applied = Durable = new LogPosition(new Term(Number(0)), new LogIndex(Number(1)));
        (Sum, Count) = (Number(2), Number(3));
    }

    private void Save(byte[] state)
    {
        const string NewName = Name + ".new";
        if (_directory.Exists(NewName))
            _directory.Delete(NewName);
        using (IStorageFile file = _directory.Create(NewName))
        {
            file.Write(0, state);
            file.Flush();
        }
        _directory.Flush();
        _directory.Rename(NewName, Name);
        _directory.Flush();
    }

    private sealed class Snapshot(LogPosition position, byte[] state) : IMachineSnapshot
    {
        public LogPosition Position => position;

        public long? Length => state.Length;

        public int Read(long offset, Span<byte> destination)
        {
            int count = (int)Math.Min(destination.Length, state.Length - offset);
            state.AsSpan((int)offset, count).CopyTo(destination);
            return count;
        }

        public void Dispose()
        {
        }
    }

    private sealed class Receiver(DigitsMachine machine) : IMachineReceiver
    {
        private readonly byte[] _state = new byte[StateBytes];

        public void Begin(long? length)
        {
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes) => bytes.CopyTo(_state.AsSpan((int)offset));

        public void Verify()
        {
            if (BinaryPrimitives.ReadInt64LittleEndian(_state.AsSpan(16)) > 9 * BinaryPrimitives.ReadInt64LittleEndian(_state.AsSpan(24)))
                throw new StorageCorruptException(Name, 16, "the sum is more than that many digits make");
        }

        public void Install()
        {
            machine.Save(_state);
            machine.Take(_state);
        }

        public void Dispose()
        {
        }
    }
}
