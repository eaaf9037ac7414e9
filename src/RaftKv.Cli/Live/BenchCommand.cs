using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Etcd.Clients;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv bench</c>: measures the throughput and latency of puts or reads on a running cluster.</summary>
internal static class BenchCommand
{
    private const string Prefix = "raftkv-bench/";

    public static Command Create(ToolOutput output, ServerConnectionOptions server)
    {
        Argument<string> kind = new("kind") { Description = "put or get" };
        kind.AcceptOnlyFromAmong("put", "get");
        Option<int> clients = new("--clients") { Description = "the number of concurrent requests", DefaultValueFactory = _ => 100 };
        Option<int> total = new("--total") { Description = "the total number of requests", DefaultValueFactory = _ => 10_000 };
        Option<int> valueSizeOption = new("--val-size") { Description = "the value size, in bytes", DefaultValueFactory = _ => 256 };
        Option<string> format = ToolOutput.FormatOption();
        Command command = new("bench", $"benchmark a running cluster; puts use keys under {Prefix}")
        {
            kind,
            clients,
            total,
            valueSizeOption,
            format,
        };
        server.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            IReadOnlyList<EtcdConnection> members = server.Connect(parsed);
            byte[] value = new byte[Math.Max(0, parsed.GetValue(valueSizeOption))];
            bool isPut = parsed.GetValue(kind) == "put";
            int count = Math.Max(1, parsed.GetValue(total));
            TimeSpan[] latencies = new TimeSpan[count];
            int next = -1;
            async Task WorkAsync(EtcdConnection member)
            {
                for (int index = Interlocked.Increment(ref next); index < count; index = Interlocked.Increment(ref next))
                {
                    byte[] key = Encoding.ASCII.GetBytes($"{Prefix}{index:x8}");
                    long startedAt = TimeProvider.System.GetTimestamp();
                    await (isPut ? member.PutAsync(key, value, cancellationToken) : member.ReadAsync(key, cancellationToken)).ConfigureAwait(false);
                    latencies[index] = TimeProvider.System.GetElapsedTime(startedAt);
                    output.ShowProgress("requests", index + 1, count);
                }
            }
            long start = TimeProvider.System.GetTimestamp();
            IEnumerable<int> workers = Enumerable.Range(0, Math.Max(1, parsed.GetValue(clients)));
            await Task.WhenAll(workers.Select(index => WorkAsync(members[index % members.Count]))).ConfigureAwait(false);
            TimeSpan elapsed = TimeProvider.System.GetElapsedTime(start);
            foreach (EtcdConnection member in members)
                member.Dispose();
            Array.Sort(latencies);
            output.Write(parsed.GetValue(format)!, new JsonObject
            {
                ["requests/s"] = Math.Round(count / elapsed.TotalSeconds),
                ["median ms"] = Milliseconds(latencies[count / 2]),
                ["99 % ms"] = Milliseconds(latencies[count * 99L / 100]),
                ["slowest ms"] = Milliseconds(latencies[^1]),
            });
        });
        return command;
    }

    private static double Milliseconds(TimeSpan time) => Math.Round(time.TotalMilliseconds, 2);
}
