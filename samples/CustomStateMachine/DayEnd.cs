using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>The command with which the leader's job ends a business day.</summary>
/// <param name="Term">The term in which the job's member led.</param>
internal readonly record struct DayEnd(Term Term)
{
    public byte[] Encode()
    {
        byte[] bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Term.Value);
        return bytes;
    }

    /// <summary>Decodes a command. Returns null for the bytes of any other command.</summary>
    public static DayEnd? Decode(ReadOnlySpan<byte> bytes) =>
        bytes.Length == sizeof(long) ? new DayEnd(new Term(BinaryPrimitives.ReadInt64LittleEndian(bytes))) : null;
}
