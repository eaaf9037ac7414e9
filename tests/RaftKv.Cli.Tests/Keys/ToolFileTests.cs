using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;
using RaftKv.Hosting;

namespace RaftKv.Cli.Tests.Keys;

/// <summary>The files that <c>raftkv</c> reads values from, and writes values and snapshots to.</summary>
public sealed class ToolFileTests
{
    private static readonly JsonTypeInfo<Order> OrderType = JsonSerializerOptions.Default.GetTypeInfo<Order>();

    [Long]
    [Fact]
    public async Task A_JSON_file_as_an_editor_saves_it_is_read_or_the_error_names_the_key_and_the_cause()
    {
        const string Json = """{"Name":"thé"}""";
        await using OperatedApplication application =
            await OperatedApplication.StartAsync(static builder => builder.AddRaftKv().AddView("orders/", OrderType));
        (string Text, Encoding Encoding, string? Cause)[] files =
        [
            ($"\uFEFF{Json}\r\n", Encoding.UTF8, null),
            ($"\uFEFF{Json}", Encoding.Unicode, "UTF-16"),
            (Json, Encoding.BigEndianUnicode, "UTF-16"),
            (Json, Encoding.Latin1, "not UTF-8"),
            ("\uFEFF\r\n", Encoding.UTF8, "empty"),
            ($"// Tea\n{Json}", Encoding.UTF8, "comment"),
            ("""{"Name":"thé",}""", Encoding.UTF8, "trailing comma"),
            ("""{"Due":"31.12.2030"}""", Encoding.UTF8, "'Due'.*ISO 8601"),
            ("""{"Count":2.0}""", Encoding.UTF8, "'Count'.*whole number"),
            ("""{"Count":NaN}""", Encoding.UTF8, "finite numbers"),
            ($"```json\n{Json}\n```", Encoding.UTF8, "backticks"),
            ("{}", Encoding.UTF8, "required property 'Name'"),
        ];
        foreach ((string text, Encoding encoding, string? cause) in files)
        {
            await File.WriteAllBytesAsync(application.PathOf("order.json"), encoding.GetBytes(text));
            await application.RunToolAsync("put", "orders/1", "--file", application.PathOf("order.json"));

            KeyValue pair = (await application.Store.GetAsync("orders/1"))!;
            PrefixSnapshot<Order> view = await application.App.Services.GetRequiredService<PrefixView<Order>>().WaitAsync(pair.ModRevision);
            Assert.Equal(encoding.GetBytes(text), pair.Value.ToArray());
            if (cause is null)
            {
                Assert.Equal(("thé", "thé"), (pair.ValueAs(OrderType)!.Name, view.Items["1"].Name));
                continue;
            }
            Assert.Matches($"'orders/1'.*{cause}", Assert.Throws<JsonException>(() => pair.ValueAs(OrderType)).Message);
            Assert.Matches($"'orders/1'.*{cause}", view.Unreadable["1"].Message);
        }
    }

    [External]
    [Theory]
    [InlineData("get k --file", "pipe")]
    [InlineData("snapshot save", "link")]
    public async Task A_pipe_receives_the_data_and_the_message_goes_to_stderr(string command, string name)
    {
        await using OperatedApplication application = await StartWithValueAsync();
        string pipe = application.PathOf("pipe");
        await PackageFeed.RunAsync("mkfifo", [pipe], application.PathOf(""));
        File.CreateSymbolicLink(application.PathOf("link"), pipe);
        Task<byte[]> reading = Task.Run(() => File.ReadAllBytes(pipe));

        (int exitCode, string output, string errors) = await application.RunToolAsync([.. command.Split(' '), application.PathOf(name)]);

        Assert.Equal((0, "", 0L), (exitCode, output, new FileInfo(pipe).Length));
        Assert.Contains(application.PathOf(name), errors, StringComparison.Ordinal);
        await File.WriteAllBytesAsync(application.PathOf("copy"), await reading);
        if (command == "snapshot save")
            Assert.Equal(0, (await application.RunToolAsync("snapshot", "status", application.PathOf("copy"))).ExitCode);
        else
            Assert.Equal("new"u8.ToArray(), await reading);
    }

    [Fact]
    public async Task A_file_behind_links_is_created_and_then_replaced_atomically()
    {
        await using OperatedApplication application = await StartWithValueAsync();
        Directory.CreateDirectory(application.PathOf("releases/1"));
        Directory.CreateSymbolicLink(application.PathOf("current"), "releases/1");
        string link = File.CreateSymbolicLink(application.PathOf("current/link"), "../value").FullName;
        File.CreateSymbolicLink(application.PathOf("loop"), "loop");

        Assert.Matches("Wrote 3 bytes", (await application.RunToolAsync("get", "k", "--file", link)).Output);
        using StreamReader oldFile = new(application.PathOf("releases/value"));
        await application.Store.PutAsync("k", "newer");
        await application.RunToolAsync("get", "k", "--file", link);

        Assert.Equal(("new", "newer"), (await oldFile.ReadToEndAsync(), await File.ReadAllTextAsync(link)));
        Assert.Equal("../value", new FileInfo(link).LinkTarget);
        Assert.Matches("is a directory", (await application.RunToolAsync("get", "k", "--file", application.PathOf("current"))).Errors);
        Assert.Equal(1, (await application.RunToolAsync("get", "k", "--file", application.PathOf("loop"))).ExitCode);
    }

    [Long]
    [Fact]
    public async Task A_file_behind_an_open_descriptor_keeps_its_content()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "It needs /proc.");
        await using OperatedApplication application = await StartWithValueAsync();
        await File.WriteAllTextAsync(application.PathOf("log"), "old ");
        await using FileStream log = new(application.PathOf("log"), FileMode.Append, FileAccess.Write, FileShare.ReadWrite);
        File.CreateSymbolicLink(application.PathOf("stdout"), $"/proc/self/fd/{log.SafeFileHandle.DangerousGetHandle()}");

        string output = (await application.RunToolAsync("get", "k", "--file", application.PathOf("stdout"))).Output;

        Assert.Equal(("", "old new"), (output, await File.ReadAllTextAsync(application.PathOf("log"))));
    }

    private static async Task<OperatedApplication> StartWithValueAsync()
    {
        Requires.SymbolicLinks();
        OperatedApplication application = await OperatedApplication.StartAsync();
        await application.Store.PutAsync("k", "new");
        return application;
    }

    private sealed class Order
    {
        public required string Name { get; init; }

        public int Count { get; init; }

        public DateTime? Due { get; init; }
    }
}
