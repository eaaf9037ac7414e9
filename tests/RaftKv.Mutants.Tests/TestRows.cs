using System.Globalization;
using System.Reflection;
using Xunit.Sdk;
using Xunit.v3;

namespace RaftKv.Mutants.Tests;

/// <summary>Runs the rows of a test in this assembly on the calling thread, so that a mutant can be switched on for them.</summary>
internal static class TestRows
{
    /// <summary>Returns a function for each row, which returns its failure, or null.</summary>
    public static Func<string?>[] Of(string methodName)
    {
        MethodInfo method = typeof(TestRows).Assembly.GetExportedTypes().Select(type => type.GetMethod(methodName)).OfType<MethodInfo>().Single();
        object?[][] rows = [.. method.GetCustomAttributes<DataAttribute>().SelectMany(data => Read(data, method))];
        return [.. rows.DefaultIfEmpty([]).Select<object?[], Func<string?>>(row => () => Run(method, row))];
    }

    private static IEnumerable<object?[]> Read(DataAttribute data, MethodInfo method)
    {
        // The test framework sets this when it discovers a test.
        if (data is ITypeAwareDataAttribute member)
            member.MemberType ??= method.DeclaringType;
        return data.GetData(method, new DisposalTracker()).AsTask().GetAwaiter().GetResult().Select(static row => row.GetData());
    }

    private static string? Run(MethodInfo method, object?[] row)
    {
        object?[] arguments =
            [.. row.Zip(method.GetParameters(), static (value, to) => Convert.ChangeType(value, to.ParameterType, CultureInfo.InvariantCulture))];
        try
        {
            method.Invoke(Activator.CreateInstance(method.DeclaringType!), arguments);
            return null;
        }
        catch (TargetInvocationException failure)
        {
            return failure.InnerException!.Message;
        }
    }
}
