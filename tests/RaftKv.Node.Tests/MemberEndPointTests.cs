using System.Net;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests;

/// <summary>
/// Source: <see cref="MemberEndPoint"/>: parsing text from a configuration or an untrusted peer succeeds or returns false, and never throws.
/// </summary>
public sealed class MemberEndPointTests
{
    [Theory]
    [InlineData("10.0.0.1:7000")]
    [InlineData("[::1]:7000")]
    [InlineData("db1.example:7000")]
    public void An_address_round_trips(string text)
    {
        Assert.True(MemberEndPoint.TryParse(text, out EndPoint? address));
        Assert.Equal(text, MemberEndPoint.Format(address));
    }

    [Theory]
    [InlineData("")]
    [InlineData(":7000")]
    [InlineData("[]:7000")]
    [InlineData("db1")]
    [InlineData("db1:")]
    [InlineData("db1:70000")]
    [InlineData("db1:-1")]
    public void Text_without_a_valid_host_and_port_is_not_an_address(string text) => Assert.False(MemberEndPoint.TryParse(text, out _));

    [Fact]
    public void Parsing_never_throws_for_text_that_a_configuration_can_hold()
    {
        const string Signs = "[]:.%0a1-";
        for (int length = 1; length <= 4; length++)
        {
            for (int number = 0; number < Math.Pow(Signs.Length, length); number++)
            {
                string host = string.Concat(Enumerable.Range(0, length).Select(i => Signs[(int)(number / Math.Pow(Signs.Length, i)) % Signs.Length]));
                Assert.True(MemberAddress.IsValid($"{host}:7000"));
                _ = MemberEndPoint.TryParse($"{host}:7000", out _);
            }
        }
    }
}
