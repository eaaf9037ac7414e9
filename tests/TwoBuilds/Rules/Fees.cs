namespace TwoBuilds;

/// <summary>The rules with a bug.</summary>
public static class Fees
{
    /// <summary>Divides by zero if nobody shares the fee.</summary>
    public static int Share(int fee, int others) => fee / others;
}
