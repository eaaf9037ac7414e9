namespace RaftKv.Cli.Tests.Recovery;

/// <summary>What a start or a command gives.</summary>
/// <param name="Data">The data that was read back, or null after a refusal.</param>
/// <param name="Text">The output or the error.</param>
/// <param name="Revision">The revision of the key-value store, if there is one.</param>
internal sealed record Outcome(string? Data, string Text = "", long Revision = 0)
{
    /// <summary>The data of every directory that has some: two keys, or the sum of their values.</summary>
    public const string AllData = "100";

    public const string NoData = "0";

    public const string WaitsForPeers = "waits for its peers";

    public bool IsRefusal => Data is null;

    public bool IsRaised => Revision > StoreRecovery.RevisionBump;

    /// <summary>Runs a call of the library. Only its documented exceptions count as a refusal.</summary>
    public static async Task<Outcome> OfAsync(Func<Task<Outcome>> call)
    {
        try
        {
            return await call();
        }
        catch (RaftKvException refusal)
        {
            return new Outcome(null, refusal.Message);
        }
    }
}
