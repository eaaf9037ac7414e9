using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.HostFiltering;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Etcd.Listening;
using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests.Authorities;

/// <summary>gRPC clients send their whole target as the authority of a request, and etcd serves them whatever it is.</summary>
public sealed class AuthorityTests
{
    private static readonly string[] ValidHosts = ["localhost", "a.b-c_d~!$&'():2379", "127.0.0.1:2379", "[::1]", "[::ffff:10.0.0.1]:1", ""];

    private static readonly string[] InvalidHosts =
    [
        "127.0.0.1:12379,127.0.0.1:22379", "#initially=[http://a:2379;http://b:2379]", "run%2Fetcd.sock", "http://10.0.0.1:2379", "/run/etcd.sock",
        ":2379", "a:", "[::]", "[fe80::1%eth0]:2379", "root@a", "\u00e6\u0097\u00a5", "a\r\n\0",
    ];

    [Fact]
    public async Task A_request_is_served_whatever_its_authority_is()
    {
        await using TestServer server = await TestServer.StartAsync();
        using RawConnection connection = new(server.Port, new Random(1));

        foreach (string authority in ValidHosts.Concat(InvalidHosts).Append(string.Join(',', Enumerable.Repeat("10.0.0.1:2379", 500))))
            Assert.Equal((authority, "ok\n"), (authority, await connection.GetAsync("/livez", authority, note: new string('n', 12_000))));
    }

    [Fact, External]
    public async Task A_client_on_the_C_core_of_gRPC_is_served_with_several_endpoints_and_over_a_Unix_socket()
    {
        using TemporaryFolder folder = new();
        (string socket, int port) = (Path.Combine(folder.Path, "etcd.sock"), TestServer.FreePort());
        await using ServerRun run = await ServerRun.Here(
            [.. new Seat(folder.Path, "a").Flags(), $"--listen-client-urls=http://127.0.0.1:{port},unix://{socket}"]).ServesAsync();

        await ClientScript.RunAsync("python-grpc-targets.py", $"{port}", $"{TestServer.FreePort()}", socket);
    }

    [Fact]
    public async Task Both_host_filters_refuse_a_repaired_authority()
    {
        await using TestServer server = await TestServer.StartAsync("--host-whitelist=orders,x");
        await using WebApplication application = await StartEchoAsync(isRepaired: true, allowedHosts: ["orders", "x", "*.orders"]);
        using RawConnection toServer = new(server.Port, new Random(1)), toApplication = new(PortOf(application), new Random(1));

        foreach (string authority in (string[])["orders:1,orders:2", "orders:", "http://orders", "a/.orders", "%"])
        {
            Assert.Contains("not in --host-whitelist", await toServer.GetAsync("/v3/kv/range", authority), StringComparison.Ordinal);
            Assert.Contains("Invalid Hostname", await toApplication.GetAsync("/", authority), StringComparison.Ordinal);
        }
        Assert.Equal("ok\n", await toServer.GetAsync("/livez", "orders:1"));
        Assert.Equal("orders:1 ", await toApplication.GetAsync("/", "orders:1"));
    }

    // The notes fill the header table, so an entry of the wrong size would make the two sides evict different entries.
    [Fact]
    public async Task Exactly_the_authorities_that_Kestrel_rejects_are_replaced_and_the_header_tables_stay_in_step()
    {
        await using WebApplication plain = await StartEchoAsync(isRepaired: false), repairing = await StartEchoAsync(isRepaired: true);
        for (int round = 0; round < Seeds.QuickRounds(20); round++)
        {
            Random random = new((int)Seeds.First + round);
            using RawConnection connection = new(PortOf(repairing), random);
            string[] notes = [.. Enumerable.Range(0, 12).Select(note => new string((char)('a' + note), random.Next(900)))];
            List<(string Sent, string Seen)> authorities = [];
            while (authorities.Count < 12)
            {
                string authority = RandomAuthority(random);
                using RawConnection once = new(PortOf(plain), random);
                authorities.Add((authority, await once.GetAsync("/", authority) is null ? new string('-', authority.Length) : authority));
            }
            for (int request = 0; request < 100; request++)
            {
                ((string sent, string seen), string note) = (authorities[random.Next(authorities.Count)], notes[random.Next(notes.Length)]);
                Assert.Equal((round, sent, $"{seen} {note}"), (round, sent, await connection.GetAsync("/", sent, note)));
            }
        }
    }

    [Fact]
    public async Task Valid_requests_and_other_protocols_pass_unchanged()
    {
        Random random = new(1);
        foreach (byte[] input in (byte[][])[Conversation(random, () => ValidHosts[random.Next(ValidHosts.Length)]), [.. "PUT / HTTP/1.0\r\n\r\n"u8]])
            Assert.Equal(input, await PassAsync(input, () => 1 + random.Next(40), isClosed: false));
    }

    [Fact]
    public async Task Damaged_input_is_passed_on_in_the_same_way_however_it_arrives()
    {
        for (int round = 0; round < Seeds.QuickRounds(2000); round++)
        {
            Random random = new((int)Seeds.First + round);
            byte[] input = Conversation(random, () => RandomAuthority(random));
            for (int damage = random.Next(6); damage > 0; damage--)
                input[random.Next(input.Length)] = (byte)(random.Next(2) == 0 ? random.Next(256) : 0xFF);
            input = input[..^(random.Next(2) * random.Next(input.Length))];

            Assert.Equal(await PassAsync(input, () => input.Length), await PassAsync(input, () => 1 + random.Next(60)));
        }
    }

    [Fact]
    public async Task An_endless_header_block_is_left_to_the_limits_of_Kestrel()
    {
        byte[] input =
        [
            .. HeaderEncoder.Preface, .. HeaderEncoder.Frame(type: 1, flags: 0, stream: 1, []),
            .. Enumerable.Repeat(HeaderEncoder.Frame(type: 9, flags: 0, stream: 1, []), 20_000).SelectMany(frame => frame),
        ];

        Assert.Equal(input, await PassAsync(input, () => 1000, isClosed: false));
    }

    private static string RandomAuthority(Random random)
    {
        string[] hosts = random.Next(3) == 0 ? InvalidHosts : ValidHosts;
        string host = hosts[random.Next(hosts.Length)];
        for (int edits = random.Next(3); edits > 0; edits--)
        {
            int at = random.Next(host.Length + 1);
            char symbol = random.Next(3) switch { 0 => "[]:.0aF"[random.Next(7)], 1 => (char)random.Next(32, 127), _ => (char)random.Next(256) };
            host = at < host.Length && random.Next(3) == 0 ? host.Remove(at, 1) : host.Insert(at, $"{symbol}");
        }
        return host;
    }

    private static byte[] Conversation(Random random, Func<string> nextAuthority)
    {
        HeaderEncoder encoder = new(random);
        return
        [
            .. HeaderEncoder.Preface,
            .. Enumerable.Range(0, 6).SelectMany(request => (byte[])
            [
                .. encoder.Encode((2 * request) + 1, "/", nextAuthority()),
                .. HeaderEncoder.Frame(type: 0, flags: 0, stream: 1, Incompressible.Bytes(random.Next(50))),
            ]),
        ];
    }

    // Writes the input in pieces, and consumes the output in pieces.
    private static async Task<byte[]> PassAsync(byte[] input, Func<int> nextPieceBytes, bool isClosed = true)
    {
        Pipe pipe = new(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: 32));
        AuthorityHeaderRewritingReader reader = new(pipe.Reader);
        List<byte> output = [];
        for (int at = 0, count; at < input.Length; at += count)
        {
            count = Math.Min(nextPieceBytes(), input.Length - at);
            await pipe.Writer.WriteAsync(input.AsMemory(at, count));
            if (count % 7 == 0)
                reader.CancelPendingRead();
            while (reader.TryRead(out ReadResult available))
                Consume(available.Buffer);
        }
        await pipe.Writer.CompleteAsync();
        while (isClosed && await reader.ReadAsync() is not { IsCompleted: true, Buffer.IsEmpty: true } and var rest)
            Consume(rest.Buffer);
        return [.. output];

        void Consume(ReadOnlySequence<byte> buffer)
        {
            ReadOnlySequence<byte> piece = buffer.Slice(0, Math.Min(nextPieceBytes(), buffer.Length));
            output.AddRange(piece.ToArray());
            reader.AdvanceTo(piece.End);
        }
    }

    private static async Task<WebApplication> StartEchoAsync(bool isRepaired, string[]? allowedHosts = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, port =>
        {
            port.Protocols = HttpProtocols.Http2;
            if (isRepaired)
                port.Use(AuthorityHeaderRewritingPipe.CreateMiddleware);
        }));
        builder.Services.Configure<HostFilteringOptions>(filter => filter.AllowedHosts = allowedHosts ?? ["*"]);
        WebApplication application = builder.Build();
        application.UseHostFiltering().Run(http => http.Response.WriteAsync($"{http.Request.Headers.Host} {http.Request.Headers["x-note"]}"));
        await application.StartAsync();
        return application;
    }

    private static int PortOf(WebApplication application) => new Uri(application.Urls.Single()).Port;
}
