using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace RaftKv.Tests.Support;

/// <summary>Records log lines. It is thread-safe.</summary>
internal sealed class LineLogger : ILogger, ILoggerFactory
{
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly ConcurrentQueue<(int EventId, string Text)> _events = new();
    private readonly ConcurrentQueue<(int EventId, string Text)> _warnings = new();

    public IReadOnlyCollection<string> Lines => _lines;

    /// <summary>The lines at the level Warning or above.</summary>
    public IReadOnlyCollection<(int EventId, string Text)> Warnings => _warnings;

    /// <summary>Whether a line ends with the text of its exception.</summary>
    public bool IncludesExceptions { get; init; }

    /// <summary>Runs after each line, on the thread that logs it.</summary>
    public Action? Logged { get; set; }

    public string[] LinesOf(int eventId) => [.. _events.Where(line => line.EventId == eventId).Select(static line => line.Text)];

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        string line = IncludesExceptions ? $"{formatter(state, exception)} {exception}" : formatter(state, exception);
        if (logLevel >= LogLevel.Warning)
            _warnings.Enqueue((eventId.Id, line));
        _events.Enqueue((eventId.Id, line));
        _lines.Enqueue(line);
        Logged?.Invoke();
    }

    public void AddProvider(ILoggerProvider provider)
    {
    }

    public ILogger CreateLogger(string categoryName) => this;

    public void Dispose()
    {
    }
}
