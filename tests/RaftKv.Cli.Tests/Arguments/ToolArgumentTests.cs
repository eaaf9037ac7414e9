using RaftKv.Hosting;

namespace RaftKv.Cli.Tests.Arguments;

/// <summary>Arguments of <c>raftkv</c> that are data, although they look like something else.</summary>
public sealed class ToolArgumentTests
{
    [Fact]
    public async Task A_put_stores_its_arguments_or_fails()
    {
        await using OperatedApplication application = await OperatedApplication.StartAsync(static builder => builder.AddRaftKv());

        foreach (string text in (string[])["/h", "/?", "/h:1", "/help", "put", "status", "@file", "[suggest]", "-5"])
        {
            Assert.Equal(0, (await application.RunToolAsync("put", text, text)).ExitCode);
            Assert.Equal(text, (await application.Store.GetAsync(text))?.ValueText);
        }
        foreach (string text in (string[])["-h", "-?", "--help", "-hello", "--version"])
        {
            Assert.Equal((text, 2), (text, (await application.RunToolAsync("put", "k", text)).ExitCode));
            Assert.Equal((text, 2), (text, (await application.RunToolAsync("put", text, "v")).ExitCode));
            Assert.Equal(0, (await application.RunToolAsync("put", "k", "--", text)).ExitCode);
            Assert.Equal(text, (await application.Store.GetAsync("k"))?.ValueText);
        }
        Assert.Equal(0, (await application.RunToolAsync("put", "--help")).ExitCode);
    }

    // The runtime decodes the bytes of the shell as UTF-8, and replaces the invalid ones. On Windows, it passes unpaired surrogates on.
    [Fact]
    public async Task An_argument_that_is_not_UTF8_is_refused()
    {
        await using OperatedApplication application = await OperatedApplication.StartAsync(static builder => builder.AddRaftKv());
        string[][] commands =
        [
            ["put", "caf\uFFFD", "v"], ["put", "cafe", "th\uFFFD"], ["put", "caf\uD83D", "v"], ["get", "caf\uFFFD"], ["list", "caf\uFFFD"],
            ["delete", "--prefix", "caf\uFFFD", "--yes"],
        ];

        foreach (string[] command in commands)
        {
            (int exitCode, _, string errors) = await application.RunToolAsync(command);

            Assert.Equal(2, exitCode);
            Assert.Matches("not UTF-8.*--hex.*--file", errors);
        }
        Assert.Equal(0, await application.Store.CountAsync(KeyRange.Prefix("caf")));
        Assert.Equal(0, (await application.RunToolAsync("put", "café\U0001F600", "茶")).ExitCode);
    }
}
