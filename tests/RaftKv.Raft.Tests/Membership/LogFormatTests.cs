using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Membership;

/// <summary>Tests log formats and format ranges.</summary>
public sealed class LogFormatTests
{
    [Theory]
    [InlineData("1.1 1.3", "1.2", true)]
    [InlineData("1.1 1.3", "1.4", false)]
    [InlineData("1.2 2.3", "1.1", false)]
    [InlineData("1.1 1.3", "2.1", false)]
    [InlineData("1.1 1.1", "1.1", true)]
    public void A_range_covers_a_format_if_both_format_numbers_lie_within_it(string range, string format, bool covers) =>
        Assert.Equal(covers, FormatText.ParseRange(range).Covers(FormatText.Parse(format)));

    [Theory]
    [InlineData("1.1 1.2", "1.2 1.3", true)]
    [InlineData("1.1 1.2", "1.3 1.4", false)]
    [InlineData("1.1 2.1", "2.1 2.5", true)]
    [InlineData("1.1 1.5", "2.1 2.5", false)]
    public void Ranges_overlap_when_there_is_a_format_in_both(string one, string other, bool overlap)
    {
        Assert.Equal(overlap, FormatText.ParseRange(one).Overlaps(FormatText.ParseRange(other)));
        Assert.Equal(overlap, FormatText.ParseRange(other).Overlaps(FormatText.ParseRange(one)));
    }

    [Theory]
    [InlineData("0.1 1.1")]
    [InlineData("1.2 2.1")]
    [InlineData("1.1 1.65536")]
    public void A_descending_or_out_of_bounds_range_is_invalid(string range)
    {
        Assert.False(FormatText.ParseRange(range).IsValid);
        RaftOptions options = new() { Self = new NodeId(1), Formats = FormatText.ParseRange(range) };
        Assert.Throws<ArgumentOutOfRangeException>(options.Validate);
    }
}
