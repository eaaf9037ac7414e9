namespace RaftKv.Raft.Tests;

/// <summary>Recorded seeds depend on how the generator uses its sequence.</summary>
public sealed class SplittableRandomTests
{
    [Fact]
    public void Each_random_byte_takes_one_number_of_the_sequence()
    {
        (SplittableRandom numbers, byte[] bytes) = (new(7), new byte[16]);
        new SplittableRandom(7).NextBytes(bytes);
        Assert.All(bytes, value => Assert.Equal((byte)numbers.NextUInt64(), value));
    }
}
