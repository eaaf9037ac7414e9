using FsCheck;
using FsCheck.Fluent;

namespace RaftKv.Tests;

/// <summary>Intervals of keys in byte order.</summary>
public sealed class KeyRangeTests
{
    [Fact]
    public void A_prefix_range_contains_exactly_the_keys_that_start_with_it() =>
        Prop.ForAll<byte[], byte[], bool>((prefix, rest, joined) =>
        {
            byte[] key = joined ? [.. prefix, .. rest] : rest;
            bool expected = key.AsSpan().StartsWith(prefix) && (key.Length > 0 || prefix.Length > 0);
            return key.Length == 0 || KeyRange.Prefix(prefix).Contains(key) == expected;
        }).Check(Seeds.ForProperty(2000));

    [Theory]
    [InlineData(new byte[] { 0x61, 0xFF }, new byte[] { 0x62 })]
    [InlineData(new byte[] { 0x61, 0x62 }, new byte[] { 0x61, 0x63 })]
    public void A_prefix_ends_before_its_successor(byte[] prefix, byte[] end) =>
        Assert.Equal(end, KeyRange.Prefix(prefix).End!.Value.ToArray());

    [Fact]
    public void A_prefix_of_only_FF_bytes_has_no_end() => Assert.Null(KeyRange.Prefix(new byte[] { 0xFF, 0xFF }).End);

    [Fact]
    public void A_single_key_range_contains_the_key_but_not_its_successor()
    {
        KeyRange single = KeyRange.Single("a");

        Assert.True(single.Contains("a"u8));
        Assert.False(single.Contains("a\0"u8));
        Assert.False(single.Contains("`"u8));
    }

    [Fact]
    public void A_range_that_ends_at_or_before_its_start_is_empty()
    {
        Assert.False(KeyRange.Between("b", "b").Contains("b"u8));
        Assert.False(KeyRange.Between("b", "a").Contains("a"u8));
    }

    [Fact]
    public void The_range_after_a_key_excludes_that_key()
    {
        KeyRange rest = KeyRange.Between("a", "c").RemainderAfter("b"u8.ToArray());

        Assert.False(rest.Contains("b"u8));
        Assert.True(rest.Contains("b\0"u8));
        Assert.False(rest.Contains("c"u8));
    }
}
