using Microsoft.Extensions.Logging;

namespace RaftKv.Smoke;

/// <summary>Counts completed state transfers by their log event, and prints errors.</summary>
internal sealed class TransferCounter : ILoggerFactory, ILogger
{
    private int _count;

    public int Count => Volatile.Read(ref _count);

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (eventId.Name == "Installed")
            Interlocked.Increment(ref _count);
        if (logLevel >= LogLevel.Error)
            Console.Error.WriteLine($"{formatter(state, exception)} {exception}");
    }

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }
}
