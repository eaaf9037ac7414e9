using System.Text;
using RaftKv.Objects;

namespace RaftKv.Client.Tests.Ambient;

/// <summary>Serializes an object whose state never changes, and reports each call of application code by its name.</summary>
internal sealed class CallbackSerializer(Action<string> onCall) : IObjectSerializer<StringBuilder>
{
    public ICommand<StringBuilder> Command(bool throws = false) => new ReportingCommand(onCall, throws);

    public byte[] WriteState(StringBuilder state)
    {
        onCall(nameof(WriteState));
        return [1];
    }

    public StringBuilder ReadState(ReadOnlySpan<byte> bytes)
    {
        onCall(nameof(ReadState));
        return new StringBuilder();
    }

    public byte[] WriteCommand(ICommand<StringBuilder> command)
    {
        onCall(nameof(WriteCommand));
        return BitConverter.GetBytes(((ReportingCommand)command).Throws);
    }

    public ICommand<StringBuilder> ReadCommand(ReadOnlySpan<byte> bytes)
    {
        onCall(nameof(ReadCommand));
        return Command(BitConverter.ToBoolean(bytes));
    }

    private sealed record ReportingCommand(Action<string> OnCall, bool Throws) : ICommand<StringBuilder>
    {
        public void Apply(StringBuilder state)
        {
            OnCall(nameof(Apply));
            if (Throws)
                throw new InvalidOperationException("Refused.");
        }
    }
}
