namespace TwoBuilds;

/// <summary>The rules with the fix.</summary>
public static class Fees
{
    /// <summary>The payer has a share too.</summary>
    public static int Share(int fee, int others) => fee / (others + 1);
}
