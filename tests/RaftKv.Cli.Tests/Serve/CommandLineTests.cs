namespace RaftKv.Cli.Tests.Serve;

/// <summary>What is refused at the start: etcd's words and exit codes.</summary>
public sealed class CommandLineTests
{
    private static readonly Dictionary<string, string> Nothing = [];

    [Theory]
    [InlineData("--nope", 2, "flag provided but not defined: -nope")]
    [InlineData("--name", 2, "flag needs an argument: -name")]
    [InlineData("--max-txn-ops=abc", 2, "invalid value \"abc\" for flag -max-txn-ops: parse error")]
    [InlineData("--enable-pprof=maybe", 2, "invalid boolean value \"maybe\" for -enable-pprof: parse error")]
    [InlineData("--listen-client-urls=foo", 2, "for flag -listen-client-urls: URL scheme must be http, https, unix, or unixs: foo")]
    [InlineData("--listen-client-urls=http://127.0.0.1", 2, "URL address does not have the form \"host:port\": http://127.0.0.1")]
    [InlineData("--advertise-client-urls=http://127.0.0.1:1/x", 2, "URL must not contain a path: http://127.0.0.1:1/x")]
    [InlineData("stray", 1, "'stray' is not a valid flag")]
    [InlineData("--listen-client-urls=http://127.0.0.1:1", 1, "--advertise-client-urls is required when --listen-client-urls is set explicitly")]
    [InlineData("--heartbeat-interval=500", 1, "--election-timeout[1000ms] should be at least as 5 times as --heartbeat-interval[500ms]")]
    [InlineData("--auto-compaction-mode=foo", 1, "unknown auto-compaction-mode \\\"foo\\\"")]
    [InlineData("--config-file=/nowhere/etcd.yml", 1, "open /nowhere/etcd.yml: no such file or directory")]
    [InlineData("--initial-cluster=a=http://127.0.0.1:1", 1, "couldn't find local name \\\"default\\\" in the initial cluster configuration")]
    [InlineData("--discovery-srv=example.com", 1, "--discovery-srv is not supported by this server")]
    [InlineData("--proxy=on", 1, "--proxy is not supported by this server")]
    [InlineData("--tls-min-version=TLS1.1", 1, "(must be one of: TLS1.2, TLS1.3)")]
    [InlineData("--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", 1, "min version (TLS1.3) is greater than max version (TLS1.2)")]
    [InlineData("--cipher-suites=47", 1, "unexpected TLS cipher suite")]
    [InlineData("--listen-metrics-urls=https://127.0.0.1:1 --auto-tls --client-cert-auth", 1, "--client-cert-auth needs --trusted-ca-file")]
    [InlineData("--max-txn-ops=0", 1, "--max-txn-ops must be at least 1 (set to 0)")]
    [InlineData("--max-request-bytes=10", 1, "--max-request-bytes must be at least 1024 (set to 10)")]
    [InlineData("--initial-advertise-peer-urls=", 1, "--initial-advertise-peer-urls is empty")]
    [InlineData("--stated-version=3.7", 1, "3.7 is not a supported etcd version")]
    [InlineData("--backup-interval=5s", 1, "--backup-interval needs --backup-folder")]
    [InlineData("--restore-folder=x --restore-time=2026-03-01T12:00:00", 1, "must be a time with its zone")]
    [InlineData("--log-format=xml", 1, "unknown log format: xml")]
    [InlineData("--enable-log-rotation --log-rotation-config-json={", 1, "invalid log rotation config")]
    [InlineData("--enable-distributed-tracing --distributed-tracing-sampling-rate=-1", 1, "must be between 0 and 1000000")]
    [InlineData("--version", 0, "etcd Version: 3.5.30")]
    public async Task An_invalid_command_line_fails_with_the_message_and_exit_code_of_etcd(string argument, int exitCode, string said)
    {
        (int code, string output) = await TestServer.RunAsync(Nothing, argument.Split(' '));
        Assert.Contains(said, output, StringComparison.Ordinal);
        Assert.Equal(exitCode, code);
    }

    [Fact]
    public async Task An_environment_variable_that_is_invalid_or_shadowed_by_a_flag_is_rejected()
    {
        (int code, string output) = await TestServer.RunAsync(new Dictionary<string, string> { ["ETCD_NAME"] = "x" }, "--name=y");
        Assert.Equal(1, code);
        Assert.Contains("is shadowed by corresponding command-line flag", output, StringComparison.Ordinal);

        (code, output) = await TestServer.RunAsync(new Dictionary<string, string> { ["ETCD_MAX_TXN_OPS"] = "abc" });
        Assert.Equal(1, code);
        Assert.Contains("invalid value \\\"abc\\\" for ETCD_MAX_TXN_OPS: parse error", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("heartbeat-interval: 900\n")]
    [InlineData("\uFEFFheartbeat-interval: '900'\r\nunknown: 1\r\n")]
    [InlineData("{\"heartbeat-interval\": 900}")]
    [InlineData("# comment\nname:\t\"x\"\nheartbeat-interval:\t900\n")]
    public async Task A_configuration_file_is_parsed_the_same_regardless_of_how_it_was_saved(string text)
    {
        string file = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(file, text);
            (int code, string output) = await TestServer.RunAsync(Nothing, $"--config-file={file}");
            Assert.Equal(1, code);
            Assert.Contains("--heartbeat-interval[900ms]", output, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public async Task Limits_above_those_of_the_store_are_lowered_with_a_warning()
    {
        await using TestServer server = await TestServer.StartAsync("--max-request-bytes=8589934592", "--max-txn-ops=1000000");
        Assert.Matches("--max-request-bytes is above .*16777216", server.Log);
        Assert.Matches("--max-txn-ops is above .*10000", server.Log);
    }
}
