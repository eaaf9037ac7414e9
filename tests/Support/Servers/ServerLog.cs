using System.Text;

namespace RaftKv.Tests.Support;

/// <summary>Keeps what a server says, and notices when it serves.</summary>
internal sealed class ServerLog : TextWriter
{
    private readonly StringBuilder _text = new();
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public override Encoding Encoding => Encoding.UTF8;

    /// <summary>Completes when clients are served.</summary>
    public Task Ready => _ready.Task;

    public override void Write(char value) => Write(value.ToString());

    public override void Write(string? value)
    {
        lock (_text)
            _text.Append(value);
    }

    public override void WriteLine(string? value)
    {
        Write(value + "\n");
        // Old versions of etcd say it last, and not as JSON.
        if (value?.Contains("serving client traffic ", StringComparison.Ordinal) == true
            || value?.Contains("serving insecure client requests on", StringComparison.Ordinal) == true)
            _ready.TrySetResult();
    }

    public override string ToString()
    {
        lock (_text)
            return _text.ToString();
    }
}
