using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Raft;

namespace RaftKv.Cli.Logs;

/// <summary>
/// Takes the messages of the libraries. One that names a member whose number for clients is not known waits, with all that follow it, until the
/// store has been asked. That cannot be done at once: who logs may be the thread that the store waits for.
/// </summary>
internal sealed class LibraryLog(JsonLog log, TimeProvider time) : ILoggerProvider
{
    private const int WaitingMax = 1000;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();

    // Full: the first ones are written with what is known.
    private readonly Queue<LibraryEvent> _waiting = [];
    private KeyValueStore? _store;
    private bool _isAsking;
    private DateTimeOffset _askedAt;

    /// <summary>Asks a store for the members' numbers from now on.</summary>
    public Task FollowAsync(KeyValueStore store)
    {
        Volatile.Write(ref _store, store);
        return LearnAsync();
    }

    /// <summary>Learns the numbers that the cluster has on record.</summary>
    public async Task LearnAsync()
    {
        if (Volatile.Read(ref _store) is not { } store)
            return;
        DateTimeOffset now = time.GetUtcNow();
        try
        {
            foreach (EtcdMember member in await store.ListEtcdMembersAsync().ConfigureAwait(false))
                log.Numbers.Learn(member.Id);
        }
        catch (RaftKvException)
        {
            // It has stopped or is being rebuilt, which it tells by itself.
        }
        lock (_lock)
        {
            _askedAt = now;
            Write(static _ => false);
        }
    }

    public ILogger CreateLogger(string categoryName) => new Logger(this, categoryName);

    /// <summary>Writes what waits.</summary>
    public void Dispose()
    {
        lock (_lock)
            Write(static _ => true);
    }

    // Compactions are told at the level of debugging, and by etcd always.
    private bool IsEnabled(string category, LogLevel level) =>
        log.IsEnabled(level == LogLevel.Debug && category == typeof(KeyValueStore).FullName && !log.IsEnabled(level) ? LogLevel.Information : level);

    private void Take(LogLevel level, string category, int id, string text, (string, object?)[] fields)
    {
        lock (_lock)
        {
            _waiting.Enqueue(new LibraryEvent(time.GetUtcNow(), level, category, id, text, fields));
            Write(_ => _waiting.Count > WaitingMax);
            if (_waiting.Count == 0 || _isAsking)
                return;
            _isAsking = true;
        }
        _ = Task.Run(AskAsync);
    }

    private async Task AskAsync()
    {
        using PeriodicTimer timer = new(LookInterval, time);
        do
        {
            await LearnAsync().ConfigureAwait(false);
            lock (_lock)
            {
                Write(first => (time.GetUtcNow() - first.Time).Duration() > Patience);
                _isAsking = _waiting.Count > 0;
                if (!_isAsking)
                    return;
            }
        }
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false));
    }

    // A new member is put on record just before it is added.
    private bool IsClear(LibraryEvent told) => told.Nodes.All(log.Numbers.Knows) && (!told.TellsMembers || _askedAt - told.Time >= LookInterval);

    private void Write(Func<LibraryEvent, bool> isDue)
    {
        while (_waiting.TryPeek(out LibraryEvent? first) && (IsClear(first) || isDue(first)))
        {
            foreach (NodeId node in first.Nodes)
                log.Numbers.Assume(node);
            _waiting.Dequeue().WriteTo(log);
        }
    }

    private sealed class Logger(LibraryLog library, string category) : ILogger
    {
        private const string Template = "{OriginalFormat}";
        private const string GrpcCalls = "Grpc.AspNetCore.Server.ServerCallHandler";

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => library.IsEnabled(category, logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            // gRPC takes a client that gives up while its request is read for an error, and in an overload there are thousands of them.
            if (exception is IOException or OperationCanceledException && category == GrpcCalls)
                logLevel = LogLevel.Debug;
            if (!IsEnabled(logLevel))
                return;
            IEnumerable<(string, object?)> fields = (state as IReadOnlyList<KeyValuePair<string, object?>> ?? [])
                .Where(field => field.Key != Template).Select(field => (Name(field.Key), field.Value));
            if (exception is not null)
                fields = fields.Append(("error", exception.ToString()));
            library.Take(logLevel, category, eventId.Id, formatter(state, exception), [.. fields]);
        }

        // As etcd names fields: expected-duration.
        private static string Name(string argument) => string.Concat(
            argument.Select((letter, at) => char.IsUpper(letter) ? (at == 0 ? "" : "-") + char.ToLowerInvariant(letter) : $"{letter}"));
    }
}
