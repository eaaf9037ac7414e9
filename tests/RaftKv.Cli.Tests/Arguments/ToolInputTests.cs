using System.Collections;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Arguments;

/// <summary>What operators type, and what the tool writes to their terminal.</summary>
public sealed class ToolInputTests
{
    [Fact]
    public async Task An_unknown_option_is_not_stored_but_values_that_begin_with_a_dash_are()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);

        Assert.Equal(2, (await cluster.RunAsync("put", "config", "--from-file=new.json")).ExitCode);
        Assert.Equal(2, (await cluster.RunAsync("list", "--keys-only")).ExitCode);
        Assert.Equal(0, await cluster.Stores[0].CountAsync(KeyRange.All));

        foreach (string[] value in (string[][])[["-5"], ["-"], ["-----BEGIN KEY-----"], ["- item"], ["--", "--from-file=new.json"], ["\e[1mbold"]])
        {
            await cluster.SucceedAsync(["put", "config", .. value]);
            Assert.Equal(value[^1], await cluster.SucceedAsync("get", "config"));
        }
    }

    [Theory]
    [InlineData("\n", "\n")]
    [InlineData("\r\n", "\r\n")]
    [InlineData("\n", "")]
    [InlineData("", "\n")]
    public async Task A_trailing_line_break_in_the_secret_is_ignored(string ofMembers, string ofFile)
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { SharedSecret = EmbeddedMembers.Secret + ofMembers }.StartAsync(1);
        string file = Path.Combine(cluster.Folder, "secret");
        await File.WriteAllTextAsync(file, EmbeddedMembers.Secret + ofFile);

        await cluster.SucceedAsync("put", "k", "v", $"--secret-file={file}");
        await cluster.FailAsync("another shared secret", "get", "k", $"--secret={EmbeddedMembers.Secret}x");
    }

    [Fact]
    public async Task Control_characters_in_a_member_name_are_escaped_in_the_output()
    {
        using TemporaryFolder folder = new();
        Seat seat = new(folder.Path, "a");
        await using ServerRun run = await ServerRun.Here([.. seat.Flags()[..^1], "--name=a\e[2J\u009b\nb"]).ServesAsync();
        string server = $"--endpoints={seat.ClientUrl}";

        foreach (string[] command in (string[][])[["member", "list"], ["status"], ["doctor"], ["member", "list", "-o", "json"]])
        {
            string output = (await Tool.RunAsync([.. command, server])).Output.ReplaceLineEndings("\n");
            Assert.DoesNotContain(output, letter => char.IsControl(letter) && letter != '\n');
        }
        Assert.Contains(@"a\x1b[2J\xc2\x9b\x0ab", await Tool.SucceedAsync("member", "list", server), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("7001:7001")]
    [InlineData("0.0.0.0:7001")]
    public async Task Adding_a_member_with_an_invalid_address_fails(string address)
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);

        await cluster.FailAsync("write host:port", "member", "add", address, "--id=2", "--learner");
    }

    [Fact]
    public async Task Bench_writes_to_the_servers_that_the_environment_names()
    {
        await using TestServer server = await TestServer.StartAsync();

        Surroundings around = new(TextWriter.Null, TextWriter.Null, new Hashtable { ["RAFTKV_ENDPOINTS"] = server.Url }, CancellationToken.None);

        Assert.Equal(0, await CommandLine.RunAsync("raftkv", ["bench", "put", "--total=1"], around));
        Assert.StartsWith("raftkv-bench/", await Tool.SucceedAsync("list", $"--endpoints={server.Url}"), StringComparison.Ordinal);
    }
}
