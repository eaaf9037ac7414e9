using System.Security.Cryptography;
using RaftKv.Raft;

namespace RaftKv.Tests.Support;

/// <summary>A cluster of one member that a recovery has made. A recovery is complete only when the cluster can lose that member.</summary>
internal abstract class RecoveredCluster
{
    /// <summary>The data to recover: 4 MB that cannot be compressed, so that a new member needs several messages to catch up.</summary>
    public static IReadOnlyList<byte[]> Values { get; } = [.. Enumerable.Range(1, 20).Select(static seed => RandomBytes(seed, 200_000))];

    /// <summary>Adds members 2 and 3 as voters, loses member 1, and checks that the others accept a write and have all data.</summary>
    /// <remarks>Nothing is written before they join, so that a snapshot still dates from before the recovery.</remarks>
    public async Task GrowAndLoseFirstMemberAsync()
    {
        int[] newMembers = [2, 3];
        foreach (int member in newMembers)
            await JoinAsync(member);
        foreach (int member in newMembers)
            await Until.True(() => IsVoterAsync(member), $"member {member} is one of three voters");
        await StopAsync(1);
        // A read waits for the next leader. A write that was forwarded to the lost one would have an unknown outcome.
        Assert.Equal(Values.Select(Hash), (await ReadAsync(2)).Select(Hash));
        byte[] lastValue = RandomBytes(0, 10);
        await AppendAsync(2, lastValue);
        foreach (int member in newMembers)
            Assert.Equal(Values.Append(lastValue).Select(Hash), (await ReadAsync(member)).Select(Hash));
    }

    public abstract Task StopAsync(int member);

    /// <summary>Starts a member with an empty directory, and has it added.</summary>
    protected abstract Task JoinAsync(int member);

    protected abstract Task<bool> IsVoterAsync(int member);

    /// <summary>Writes a value that follows all others.</summary>
    protected abstract Task AppendAsync(int member, byte[] value);

    /// <summary>Reads a member's values linearizably.</summary>
    protected abstract Task<IEnumerable<byte[]>> ReadAsync(int member);

    private static string Hash(byte[] value) => Convert.ToHexString(SHA256.HashData(value));

    private static byte[] RandomBytes(int seed, int length)
    {
        byte[] bytes = new byte[length];
        new SplittableRandom((ulong)seed).NextBytes(bytes);
        return bytes;
    }
}
