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

    [Fact]
    public void A_chance_comes_true_as_often_as_its_probability_says()
    {
        SplittableRandom random = new(7);
        Assert.InRange(Enumerable.Range(0, 1000).Count(_ => random.Chance(0.2)), 150, 250);
    }
}
