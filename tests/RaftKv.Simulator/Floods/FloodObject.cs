using System.Runtime.InteropServices;
using RaftKv.Objects;

namespace RaftKv.Simulator.Floods;

/// <summary>A replicated object that lists the calls whose commands it has applied.</summary>
internal sealed class FloodObject
{
    public List<int> CallIds { get; init; } = [];

    internal sealed class Append(byte[] value) : ICommand<FloodObject>
    {
        public byte[] Value => value;

        public void Apply(FloodObject state) => state.CallIds.Add(FloodValue.ReadId(value));
    }

    internal sealed class Serializer : IObjectSerializer<FloodObject>
    {
        public byte[] WriteState(FloodObject state) => [.. MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(state.CallIds))];

        public FloodObject ReadState(ReadOnlySpan<byte> bytes) => new() { CallIds = [.. MemoryMarshal.Cast<byte, int>(bytes)] };

        public byte[] WriteCommand(ICommand<FloodObject> command) => [.. ((Append)command).Value];

        public ICommand<FloodObject> ReadCommand(ReadOnlySpan<byte> bytes) => new Append(bytes.ToArray());
    }
}
