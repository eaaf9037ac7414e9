using System.Runtime.InteropServices;

namespace RaftKv.Cli;

/// <summary>Calls back on SIGTERM and SIGINT, instead of letting them end the process.</summary>
internal sealed class PosixSignals : IDisposable
{
    private readonly PosixSignalRegistration[] _registrations;

    public PosixSignals(Action<string> onEnd) =>
        _registrations = [Register(PosixSignal.SIGTERM, "terminated", onEnd), Register(PosixSignal.SIGINT, "interrupt", onEnd)];

    public void Dispose()
    {
        foreach (PosixSignalRegistration registration in _registrations)
            registration.Dispose();
    }

    private static PosixSignalRegistration Register(PosixSignal signal, string name, Action<string> onEnd) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            onEnd(name);
        });
}
