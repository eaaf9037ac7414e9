using System.Diagnostics;
using System.Text;
using RaftKv.Cli.Tests.Support;

namespace RaftKv.Cli.Tests.Keys;

/// <summary><c>raftkv import</c>, and the export that it reads.</summary>
public sealed class ImportCommandTests
{
    private const string ItemId = "0000000000000000007-0123456789abcdef-01767225600000";

    [Theory, Slow]
    [InlineData(OperatedCluster.Application, OperatedCluster.Server)]
    [InlineData(OperatedCluster.Server, OperatedCluster.Application)]
    [InlineData(OperatedCluster.Etcd, OperatedCluster.Etcd, Traits = ["Category", "External"])]
    [InlineData(OperatedCluster.Server, OperatedCluster.LastReleasedServer, Traits = ["Category", "External"])]
    public async Task An_export_is_ASCII_and_its_import_restores_every_byte(string sourceKind, string targetKind)
    {
        await using OperatedCluster source = await OperatedCluster.StartAsync(sourceKind);
        await using OperatedCluster target = await OperatedCluster.StartAsync(targetKind);
        string[] texts = ["", "grüße 茶 \U0001F600", "e\u0301\uFFFD\uFEFF\u2028\u007F\u0085", "a\r\nb\0\"\\"];
        byte[][] samples = [.. texts.Select(Encoding.UTF8.GetBytes), [0xff, 0, 0x1b], [0xed, 0xa0, 0x80]];
        foreach (byte[] sample in samples)
            await source.Store.PutAsync((byte[])[.. "p/"u8, .. sample], sample);
        await source.Store.PutAsync("p/large", new string('ü', 700_000));

        string export = await source.RunAsync(0, "list", "p/", "--values", "-o", "json");
        // The redirection of Windows PowerShell writes UTF-16 with a byte order mark and CRLF.
        string file = target.WriteFile([.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(export + "\r\n")]);

        Assert.True(Ascii.IsValid(export));
        Assert.Equal("Imported 7 keys: 7 created, 0 overwritten, 0 unchanged.", await target.RunAsync(0, "import", file));
        Assert.Equal(await ReadAllAsync(source), await ReadAllAsync(target));
        long revision = await RevisionAsync(target);
        Assert.Equal("Imported 7 keys: 0 created, 0 overwritten, 7 unchanged.", await target.RunAsync(0, "import", file));
        Assert.Equal(revision, await RevisionAsync(target));
    }

    [Theory]
    [InlineData(OperatedCluster.Application)]
    [InlineData(OperatedCluster.Server)]
    [InlineData(OperatedCluster.Etcd, Traits = ["Category", "External"])]
    public async Task An_import_overwrites_only_if_told_to_and_makes_no_key_permanent(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);
        await cluster.Store.PutAsync("b", "old");
        await cluster.Store.PutAsync("c", "old", new PutOptions { TimeToLive = TimeSpan.FromHours(1) });
        long lease = (await cluster.Store.GetAsync("c"))!.Lease;
        string file = cluster.WriteFile(
            """{"keys":[{"key":"a","value":"1"},{"key":"b","value":"2"},{"key":"c","value":"3"},{"key":"d","value":"4","lease":"7b"}]}""");

        Assert.Matches("Nothing was written.* 2 keys.*'b', 'c'.*--overwrite", await cluster.RunAsync(1, "import", file));
        Assert.Equal("b\told\nc\told", await cluster.RunAsync(0, "list", "--values"));

        Assert.Matches("(?s)1 created.*lease.*'d'.*'b', 'c'", await cluster.RunAsync(0, "import", file, "--skip-existing"));
        Assert.Equal("a\t1\nb\told\nc\told", await cluster.RunAsync(0, "list", "--values"));

        Assert.EndsWith(
            """{"created":0,"overwritten":2,"unchanged":1,"skippedExisting":0,"skippedWithLease":1,"stillExpiring":1}""",
            (await cluster.RunAsync(0, "import", file, "--overwrite", "-o", "json")).Split('\n')[0], StringComparison.Ordinal);
        Assert.Equal("a\t1\nb\t2\nc\t3", await cluster.RunAsync(0, "list", "--values"));
        Assert.Equal(lease, (await cluster.Store.GetAsync("c"))!.Lease);
    }

    [Fact]
    public async Task A_file_with_a_mistake_at_its_end_writes_nothing()
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);
        (string End, string Said)[] mistakes =
        [
            ("""{"key":"z"}]}""", "Entry 3001 .*'z'.* has no value.*--values"),
            ("""{"key":"z","value":null}]}""", "Entry 3001 .* has no value"),
            ("""{"key":"z","value":{"a":1}}]}""", "\"value\" .*not a string"),
            ("""{"key":"z","value":"\ud800"}]}""", "Entry 3001 .*valueBase64"),
            ("""{"key":"z","value":"","valueBase64":""}]}""", "more than one value"),
            ("""{"key":"z","valueBase64":"?"}]}""", "not Base64"),
            ("""{"key":"z","value":"","ttl":60}]}""", "unknown field \"ttl\""),
            ("""{"key":"","value":""}]}""", "has no key"),
            ("""{"key":"k7","value":"7"}]}""", "Entry 3001 .*'k7'.*entry 8"),
            ("```", "not valid JSON.*line 1, byte \\d+, after 3000 entries"),
            ("7]}", "Entry 3001 .*not an object"),
            ($$"""{"key":"mails/items/{{ItemId}}","value":""}]}""", "belongs to a queue"),
            ($$"""{"key":"mails/attempts/{{ItemId}}.date","value":"","lease":"1"}]}""", "belongs to a queue"),
            ($$"""{"key":"mails/group-backlog/ada/{{ItemId}}","value":""}]}""", "belongs to a queue"),
            ("""{"key":"mails/group-open/ada","value":""}]}""", "belongs to a queue"),
            ("""{"key":"mails/queue-paused","value":""}]}""", "belongs to a queue"),
            ("""{"key":"raftkv/objects/bank/log","value":""}]}""", "RaftKv's own"),
            ($$"""{"key":"z","value":"{{new string('x', 2_000_000)}}"}]}""", "'z'.*RequestBytesMax"),
            ($$"""{"key":"{{new string('z', 40_000)}}","value":""}]}""", "'zzz.*KeyBytesMax"),
            ("""{"key":"z","val""", "not valid JSON.*line 1"),
            ("""{"key":"z","value":""}""", "not valid JSON"),
            ("""{"key":"z","value":""}]}{"keys":[]}""", "not valid JSON"),
            ("""{"key":"z","value":""}],"more":true}""", "list --values -o json"),
        ];
        string start = Export(3000)[..^2] + ",";

        foreach ((string end, string said) in mistakes)
            Assert.Matches(said, await cluster.RunAsync(1, "import", cluster.WriteFile(start + end)));
        Assert.Matches("is empty", await cluster.RunAsync(1, "import", cluster.WriteFile("")));
        Assert.Matches("list --values -o json", await cluster.RunAsync(1, "import", cluster.WriteFile("""{"records":[]}""")));
        byte[] latin1 = Encoding.Latin1.GetBytes(start + """{"key":"z","value":"grüße"}]}""");
        Assert.Matches("not UTF-8", await cluster.RunAsync(1, "import", cluster.WriteFile(latin1)));

        Assert.Equal(0, await cluster.Store.CountAsync(KeyRange.All));
        await cluster.RunAsync(0, "import", cluster.WriteFile(start + """{"key":"shop/items/7","value":""},{"key":"a/queue-size","value":""}]}"""));
        Assert.Equal(3002, await cluster.Store.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task An_import_fits_its_transactions_to_the_limits_of_the_cluster()
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Server, "--max-txn-ops=8", "--max-request-bytes=4096");
        string file = cluster.WriteFile(Export(100, new string('x', 1500)));

        await cluster.RunAsync(0, "import", file);

        Assert.Equal("Imported 100 keys: 0 created, 0 overwritten, 100 unchanged.", await cluster.RunAsync(0, "import", file));
    }

    [Theory, Long, Slow]
    [InlineData(OperatedCluster.Application)]
    [InlineData(OperatedCluster.Server)]
    public async Task Fifty_thousand_records_from_a_pipe_take_few_transactions(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);
        ProcessStartInfo tool = new("dotnet", [Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll")]);
        foreach ((string name, string value) in cluster.Variables)
            tool.Environment[name] = value;

        (int exitCode, string output) = await Programs.RunAsync(tool, ["import"], Export(50_000));

        Assert.Equal((0, "Imported 50000 keys: 50000 created, 0 overwritten, 0 unchanged."), (exitCode, output.TrimEnd()));
        Assert.Equal("49999", (await cluster.Store.GetAsync("k49999"))!.ValueText);
        Assert.InRange(await RevisionAsync(cluster), 2, 1000);
    }

    [Theory]
    [InlineData(OperatedCluster.Application)]
    [InlineData(OperatedCluster.Server)]
    public async Task An_export_is_streamed_at_one_revision(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);
        await cluster.RunAsync(0, "import", cluster.WriteFile(Export(2500, new string('x', 1000))));
        string before = await cluster.RunAsync(0, "list", "--values", "-o", "json");
        using InterruptedWriter output = new(() => cluster.Store.DeleteAsync(KeyRange.Prefix("k9")).AsTask().GetAwaiter().GetResult());

        int exitCode = await cluster.RunAsync(output, ["list", "--values", "-o", "json"], CancellationToken.None);

        Assert.True(exitCode == 0, output.ToString().Split('}')[^1]);
        Assert.Equal(before, output.ToString().TrimEnd());
        Assert.Null(await cluster.Store.GetAsync("k999"));
        Assert.InRange(output.LongestWrite, 1, 2000);
    }

    private static string Export(int count, string padding = "") =>
        $$"""{"keys":[{{string.Join(',', Enumerable.Range(0, count).Select(at => $$"""{"key":"k{{at}}","value":"{{at}}{{padding}}"}"""))}}]}""";

    private static async Task<long> RevisionAsync(OperatedCluster cluster) => (await cluster.Store.RangeAsync(KeyRange.Single("none"))).Revision;

    private static async Task<string[]> ReadAllAsync(OperatedCluster cluster) =>
    [
        .. (await cluster.Store.RangeAsync(KeyRange.All)).Items
            .Select(pair => $"{Convert.ToHexString(pair.Key.Span)} {Convert.ToHexString(pair.Value.Span)}"),
    ];

    private sealed class InterruptedWriter(Action onFirstWrite) : StringWriter
    {
        public int LongestWrite { get; private set; }

        public override void Write(string? value)
        {
            if (LongestWrite == 0)
                onFirstWrite();
            LongestWrite = Math.Max(LongestWrite, value!.Length);
            base.Write(value);
        }
    }
}
