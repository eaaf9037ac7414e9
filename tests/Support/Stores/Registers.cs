using RaftKv.Testing.Checkers;

namespace RaftKv.Tests.Support;

/// <summary>A call for one key: a write of a value, or a read when there is none.</summary>
internal sealed record RegisterCall(string Key, string? Written);

/// <summary>Keys that each hold the last value written.</summary>
internal sealed class Registers : SequentialModel<string, RegisterCall, string>
{
    public override string Initial => "";

    // The checker judges each key apart, so the state is one value.
    public override string Apply(string state, RegisterCall call, out string answer) => answer = call.Written ?? state;

    public override bool Agrees(string correct, string seen) => correct == seen;

    public override IEnumerable<string> Parts(RegisterCall call) => [call.Key];

    public override bool IsReadOnly(RegisterCall call) => call.Written is null;
}
