using System.Collections;
using System.Globalization;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Cli;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Hosting;
using RaftKv.Transactions;
using RaftKv.WebConsole;

namespace RaftKv.Load.Breadth;

/// <summary>An application with a new store of one member, and one route to it.</summary>
internal sealed class Bench : IAsyncDisposable
{
    public const string Prefix = "keys/";

    private const string Secret = "the secret of one measurement on loopback";
    private const int OperationsPerTransaction = 100;
    private const int CallsAtATime = 200;

    private readonly CancellationTokenSource _stop = new();
    private readonly Stack<Func<ValueTask>> _cleanups = [];
    private string _address = "";

    private Bench(int size, string folder) => (N, Folder) = (size, folder);

    public static byte[] Value { get; } = [.. Enumerable.Repeat((byte)'x', 100)];

    public static KeyRange Keys => KeyRange.Prefix(Prefix);

    /// <summary>The size.</summary>
    public int N { get; }

    public string Folder { get; }

    /// <summary>The store itself, whatever the route.</summary>
    public KeyValueStore Member { get; private set; } = null!;

    /// <summary>The client on that route, and otherwise the member.</summary>
    public IKeyValueStore Store { get; private set; } = null!;

    public IServiceProvider Services { get; private set; } = null!;

    /// <summary>Is canceled when the measurement is over.</summary>
    public CancellationToken Stop => _stop.Token;

    public static async Task<Bench> StartAsync(Route route, int size, string folder)
    {
        Bench bench = new(size, Directory.CreateDirectory(folder).FullName);
        int port = Loopback.FreePorts(1)[0];
        bench._address = $"127.0.0.1:{port}";
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = folder });
        builder.WebHost.UseKestrelCore().UseUrls($"http://127.0.0.1:{(route == Route.Console ? port : 0)}");
        builder.Services.AddRouting().AddHealthChecks().AddRaftKv();
        Dictionary<string, string?> settings = new() { ["RaftKv:DataDirectory"] = Path.Combine(folder, "data"), ["RaftKv:Voters"] = "1" };
        if (route == Route.Tool)
        {
            (settings["RaftKv:Members"], settings["RaftKv:Listen"]) = ($"1={bench._address}", bench._address);
            (settings["RaftKv:NodeId"], settings["RaftKv:SharedSecret"]) = ("1", Secret);
        }
        builder.Configuration.AddInMemoryCollection(settings);
        builder.AddRaftKv(static options => options.RequestTimeout = TimeSpan.FromMinutes(1));
        if (route == Route.Client)
            builder.Services.AddEtcdApi().AddEtcdServer(new IPEndPoint(IPAddress.Loopback, port));
        WebApplication app = bench.Keep(builder.Build());
        if (route == Route.Console)
            app.MapRaftKvConsole("/raftkv").AllowAnonymous();
        await app.StartAsync();
        bench._cleanups.Push(() => new ValueTask(app.StopAsync()));
        (bench.Services, bench.Member) = (app.Services, app.Services.GetRequiredService<KeyValueStore>());
        RaftKvClientOptions client = new() { EndPoints = $"http://{bench._address}", RequestTimeout = TimeSpan.FromMinutes(1) };
        bench.Store = route == Route.Client ? bench.Keep(new RaftKvClient(client)) : bench.Member;
        await bench.Store.PutAsync("started", "");
        return bench;
    }

    public static string Key(int number, string prefix = Prefix) => string.Create(CultureInfo.InvariantCulture, $"{prefix}{number:D7}");

    /// <summary>Waits for a period in which the process allocates next to nothing.</summary>
    public static async Task SettleAsync(TimeSpan period)
    {
        const int QuietBytesPerMillisecond = 2000;
        long before;
        do
        {
            before = GC.GetTotalAllocatedBytes();
            await Task.Delay(period);
        }
        while (GC.GetTotalAllocatedBytes() - before > QuietBytesPerMillisecond * period.TotalMilliseconds);
    }

    /// <summary>Makes many calls concurrently, so that they share flushes.</summary>
    public static Task RepeatAsync(int count, Func<int, Task> call) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = CallsAtATime }, (number, _) => new ValueTask(call(number)));

    /// <summary>Disposes something when the measurement is over.</summary>
    public T Keep<T>(T resource)
        where T : IAsyncDisposable
    {
        lock (_cleanups)
            _cleanups.Push(resource.DisposeAsync);
        return resource;
    }

    /// <summary>Lets a task run until <see cref="Stop"/> ends it, and then reports any other failure.</summary>
    public void Keep(Task task) => _cleanups.Push(async () =>
    {
        try
        {
            await task;
        }
        catch (OperationCanceledException) when (Stop.IsCancellationRequested)
        {
            // This is how it ends.
        }
    });

    /// <summary>Puts N keys, and returns the revision.</summary>
    public Task<long> FillAsync(string prefix = Prefix, byte[]? value = null, PutOptions? options = null) =>
        WriteAsync(N, number => new(Operation.Put(Key(number, prefix), value ?? Value, options)));

    /// <summary>Applies operations in order, many to a transaction, and returns the revision.</summary>
    public async Task<long> WriteAsync(int count, Func<int, ValueTask<Operation>> operation)
    {
        long revision = 0;
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(OperationsPerTransaction))
        {
            Operation[] operations = await Task.WhenAll(numbers.Select(number => operation(number).AsTask()));
            revision = (await Member.TransactAsync(Transaction.Always(operations))).Revision;
        }
        return revision;
    }

    /// <summary>Starts another host, whose integrations use <see cref="Store"/>.</summary>
    public async Task<IHost> StartHostAsync(Action<RaftKvBuilder, HostApplicationBuilder> configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { ContentRootPath = Folder });
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(Store);
        if (Store == Member)
            builder.Services.AddSingleton(Member);
        configure(new RaftKvBuilder(builder.Services), builder);
        IHost host = builder.Build();
        await host.StartAsync();
        _cleanups.Push(async () =>
        {
            await host.StopAsync();
            await ((IAsyncDisposable)host).DisposeAsync();
        });
        return host;
    }

    /// <summary>A command of the tool, whose output is discarded.</summary>
    public Call Tool(params string[] arguments) => new(() => RunToolAsync(TextWriter.Null, Stop, arguments));

    /// <summary>Runs a command of the tool against the member, until it ends or is interrupted.</summary>
    public async Task RunToolAsync(TextWriter output, CancellationToken interrupt, params string[] arguments)
    {
        using StringWriter errors = new();
        Hashtable variables = new() { ["RAFTKV_PEERS"] = _address, ["RAFTKV_SECRET"] = Secret };
        int code = await CommandLine.RunAsync("raftkv", arguments, new Surroundings(output, errors, variables, interrupt));
        if (code != 0 && !interrupt.IsCancellationRequested)
            throw new InvalidOperationException($"raftkv {string.Join(' ', arguments)} ended with code {code}. {errors}");
    }

    /// <summary>What one poll of a page of the console asks for.</summary>
    public Call Page(params string[] paths)
    {
        HttpClient client = new() { BaseAddress = new Uri($"http://{_address}/raftkv/api/") };
        Stop.Register(client.Dispose);
        return new Call(async () =>
        {
            foreach (string path in paths)
                await client.GetByteArrayAsync(path);
        });
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        while (_cleanups.TryPop(out Func<ValueTask>? cleanup))
            await cleanup();
        _stop.Dispose();
        Directory.Delete(Folder, recursive: true);
    }
}
