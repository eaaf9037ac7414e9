using System.Runtime.InteropServices;
using RaftKv.Objects;

namespace RaftKv.Tests.Admission;

/// <summary>A replicated object that lists the numbers of its commands.</summary>
internal sealed class CommandLog
{
    public List<int> Numbers { get; init; } = [];

    internal sealed record Append(int Number, int PaddingBytes = 0) : ICommand<CommandLog>
    {
        public void Apply(CommandLog state) => state.Numbers.Add(Number);
    }

    internal sealed class Serializer : IObjectSerializer<CommandLog>
    {
        public byte[] WriteState(CommandLog state) => [.. MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(state.Numbers))];

        public CommandLog ReadState(ReadOnlySpan<byte> bytes) => new() { Numbers = [.. MemoryMarshal.Cast<byte, int>(bytes)] };

        public byte[] WriteCommand(ICommand<CommandLog> command) =>
            [.. BitConverter.GetBytes(((Append)command).Number), .. new byte[((Append)command).PaddingBytes]];

        public ICommand<CommandLog> ReadCommand(ReadOnlySpan<byte> bytes) => new Append(BitConverter.ToInt32(bytes), bytes.Length - sizeof(int));
    }
}
