namespace RaftKv;

/// <summary>Why a witness serves no request and is not ready.</summary>
internal static class WitnessErrorText
{
    public const string Message = "This member is a witness: it votes, but it stores no data. Send requests to another member.";
}
