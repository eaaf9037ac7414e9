using System.Text;
using RaftKv.Cli.Tests.Support;

namespace RaftKv.Cli.Tests.Keys;

/// <summary>Source: docs/operating/tool.md, "Import keys". The exports of other programs, and our own after a filter.</summary>
public sealed class ImportFormatTests
{
    private const string Entry = """{"key":"a","value":"1 \uFFFD","createRevision":2,"modRevision":2,"version":1}""";
    private const string LeasedEntry = """{"key":"b","value":"2","lease":"7b"}""";
    private const string ConsulExport = """[{"key":"db/host","flags":0,"value":"bWFpbg=="}]""";
    private const string EtcdEntry = """{"key":"YQ==","create_revision":2,"mod_revision":2,"version":1,"value":"bWFpbg=="}""";
    private const string EtcdExport = $$"""{"header":{"revision":2},"kvs":[{{EtcdEntry}}],"count":1}""";

    [Fact]
    public async Task An_export_of_Consul_gives_the_exact_bytes_and_reports_its_flags()
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);
        string file = cluster.WriteFile("""
            [
                {"key": "db/", "flags": 0, "value": ""},
                {"key": "db/host", "flags": 0, "value": "bWFpbg=="},
                {"key": "grüße", "flags": 18446744073709551615, "value": "/wAb", "namespace": "shop"}
            ]
            """);

        Assert.Matches("(?s)3 created.*flags.*1 key \\('gr", await cluster.RunAsync(0, "import", file, "--from", "consul"));

        Assert.Equal(["db/=", "db/host=6D61696E", "grüße=FF001B"], await ReadAllAsync(cluster));
        Assert.Contains("\"droppedFlags\":1", await cluster.RunAsync(0, "import", file, "--from=consul", "-o", "json"), StringComparison.Ordinal);
    }

    [Fact, External]
    public async Task The_output_of_etcdctl_gives_the_exact_bytes_without_the_leased_keys()
    {
        await using OperatedCluster source = await OperatedCluster.StartAsync(OperatedCluster.Etcd);
        await using OperatedCluster target = await OperatedCluster.StartAsync(OperatedCluster.Application);
        await source.Store.PutAsync("empty", "");
        await source.Store.PutAsync("main", "main");
        await source.Store.PutAsync(new byte[] { 0xff, 0 }, new byte[] { 0xed, 0xa0, 0x80 });
        string[] permanentKeys = await ReadAllAsync(source);
        await source.Store.PutAsync("leased", "1", new PutOptions { TimeToLive = TimeSpan.FromHours(1) });

        Assert.Matches("--from etcdctl", await ImportAsync(1, [], []));
        Assert.Matches("no value.*--keys-only", await ImportAsync(1, ["--keys-only"], ["--from=etcdctl"]));
        Assert.Empty(await ReadAllAsync(target));
        Assert.Matches("(?s)3 created.*lease.*'leased'", await ImportAsync(0, [], ["--from=etcdctl"]));
        Assert.Equal(permanentKeys, await ReadAllAsync(target));
        Assert.Matches("(?s)2 unchanged.*--limit", await ImportAsync(0, ["--limit=3"], ["--from=etcdctl"]));

        async Task<string> ImportAsync(int exitCode, string[] exportFlags, string[] importFlags)
        {
            (_, string export) = await Programs.RunAsync(
                "etcdctl", "",
                [$"--endpoints={source.Variables["RAFTKV_ENDPOINTS"]}", "--command-timeout=60s", "get", "", "--prefix", "-w", "json",
                    .. exportFlags]);
            return await target.RunAsync(exitCode, ["import", target.WriteFile(export), .. importFlags]);
        }
    }

    [Theory]
    [InlineData(ConsulExport, "raftkv", "--from consul")]
    [InlineData($$"""{"keys":{{ConsulExport}}}""", "raftkv", "--from consul")]
    [InlineData(EtcdExport, "raftkv", "--from etcdctl")]
    [InlineData($"[{EtcdEntry}]", "raftkv", "--from etcdctl")]
    [InlineData(EtcdExport, "consul", "--from etcdctl")]
    [InlineData(ConsulExport, "etcdctl", "--from consul")]
    [InlineData("""{"keys":[{"key":"host","value":"main"}]}""", "consul", "--from raftkv")]
    [InlineData("""[{"key":"host","value":"main","createRevision":2}]""", "etcdctl", "--from raftkv")]
    [InlineData("""[{"key":"a","flags":0,"value":"1"}]""", "consul", "Entry 1 .*not Base64")]
    [InlineData("""[{"key":"a","flags":0}]""", "consul", "Entry 1 .*has no value")]
    [InlineData("""{"header":{},"kvs":[{"key":"YQ==","version":1}],"count":1}""", "etcdctl", "no value.*--keys-only")]
    [InlineData("""{"header":{},"count":7}""", "etcdctl", "no value")]
    [InlineData("""[{"key":"cmFmdGt2L2E=","value":"MQ=="}]""", "etcdctl", "RaftKv's own")]
    public async Task An_export_that_does_not_match_its_format_writes_nothing(string export, string format, string said)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);

        string refusal = await cluster.RunAsync(1, ["import", cluster.WriteFile(export), .. format == "raftkv" ? [] : (string[])["--from", format]]);

        Assert.Matches(said, refusal);
        Assert.Empty(await ReadAllAsync(cluster));
    }

    [Theory]
    [InlineData($$"""{"keys":[{{Entry}},{{LeasedEntry}}]}""", "utf-8")]
    [InlineData($$"""{"keys":[{{Entry}}]}""", "utf-16")]
    [InlineData($"[{Entry},{LeasedEntry}]", "utf-8")]
    [InlineData($"{LeasedEntry}\n{Entry}\n", "utf-8")]
    [InlineData($$"""{"keys":{{Entry}}}""", "utf-16")]
    [InlineData(Entry, "utf-16")]
    public async Task Our_export_gives_the_same_result_after_jq_or_PowerShell(string export, string encodingName)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);
        Encoding encoding = Encoding.GetEncoding(encodingName);
        // Both programs write the characters that our export escapes.
        byte[] text = encoding.GetBytes(export.Replace("\\uFFFD", "\uFFFD", StringComparison.Ordinal));

        await cluster.RunAsync(0, "import", cluster.WriteFile(encodingName == "utf-8" ? text : [.. encoding.Preamble, .. text]));

        Assert.Equal(["a=3120EFBFBD"], await ReadAllAsync(cluster));
    }

    [Fact]
    public async Task Invalid_text_is_refused_with_its_line_also_after_a_byte_order_mark()
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);
        string start = $"[{new string('\n', 40_000)}{{\"key\":\"a\",\"value\":\"", end = "\"}]";

        foreach ((Encoding encoding, byte[] invalid) in (ValueTuple<Encoding, byte[]>[])[(Encoding.UTF8, [0xfc]), (Encoding.Unicode, [0, 0xdc])])
        {
            string file = cluster.WriteFile([.. encoding.Preamble, .. encoding.GetBytes(start), .. invalid, .. encoding.GetBytes(end)]);
            Assert.Matches("Line 40001 is not UTF-", await cluster.RunAsync(1, "import", file));
        }
    }

    [Theory]
    [InlineData("""{"keys":[{"key":"db","value":topsecret}]}""", "line 1, byte 31")]
    [InlineData("""{"keys":[{"key":"db","value":nopass,"x":"topsecret"}]}""", "line 1, byte 31")]
    [InlineData("false;Password=topsecret", "--values")]
    [InlineData("token=topsecret", "line 1, byte 2")]
    public async Task An_error_gives_the_position_and_quotes_no_value(string export, string said)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);

        string refusal = await cluster.RunAsync(1, "import", cluster.WriteFile(export));

        Assert.DoesNotContain("secret", refusal, StringComparison.Ordinal);
        Assert.Contains(said, refusal, StringComparison.Ordinal);
    }

    private static async Task<string[]> ReadAllAsync(OperatedCluster cluster) =>
        [.. (await cluster.Store.RangeAsync(KeyRange.All)).Items.Select(pair => $"{pair.KeyText}={Convert.ToHexString(pair.Value.Span)}")];
}
