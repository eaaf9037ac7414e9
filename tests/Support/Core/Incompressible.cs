using RaftKv.Raft;

namespace RaftKv.Tests.Support;

/// <summary>Values that take their full size in the log and in the store, which compress other large values.</summary>
internal static class Incompressible
{
    public static byte[] Bytes(int length)
    {
        byte[] value = new byte[length];
        new SplittableRandom(1).NextBytes(value);
        return value;
    }

    public static string Text(int length) => Convert.ToBase64String(Bytes(length))[..length];
}
