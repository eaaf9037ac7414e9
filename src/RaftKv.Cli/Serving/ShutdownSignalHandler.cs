using System.Runtime.InteropServices;

namespace RaftKv.Cli;

/// <summary>Calls back on SIGTERM and SIGINT, instead of letting them end the process.</summary>
internal sealed class ShutdownSignalHandler : IDisposable
{
    private readonly PosixSignalRegistration[] _registrations;

    public ShutdownSignalHandler(Action<string> onSignal) =>
        _registrations = [Register(PosixSignal.SIGTERM, "terminated", onSignal), Register(PosixSignal.SIGINT, "interrupt", onSignal)];

    public void Dispose()
    {
        foreach (PosixSignalRegistration registration in _registrations)
            registration.Dispose();
    }

    private static PosixSignalRegistration Register(PosixSignal signal, string name, Action<string> onSignal) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            onSignal(name);
        });
}
