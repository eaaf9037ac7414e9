using Microsoft.Extensions.Logging;

namespace RaftKv.Simulator.Application;

/// <summary>Fails the run if a scheduler or worker logs an unexpected exception. They survive every exception, so a bug shows only here.</summary>
internal sealed class ServiceLogger(SimulatedApplication app, Replica replica) : ILogger
{
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        app.Cluster.TraceLine?.Invoke($"{app.Now,10} n{replica.Node.Id} logs: {formatter(state, exception)}");
        // A queue handler with a timeout ends with a cancellation if its item is lost.
        if (exception is OperationCanceledException && eventId.Name == "Interrupted")
            return;
        if (app.DecoratorThrows?.HasThrown(exception) == true)
            return;
        if (exception is not (null or IOException or TimeoutException or RaftKvException or ObjectDisposedException) && replica.IsAlive)
            app.Fail($"Member {replica.Node.Id} has logged {exception}");
    }
}
