namespace System.Runtime.CompilerServices;

/// <summary>Makes the compiler treat one method as the feature <c>runtime-async=on</c> treats a project. It finds this type by its name.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class RuntimeAsyncMethodGenerationAttribute(bool runtimeAsync) : Attribute
{
    public bool RuntimeAsync => runtimeAsync;
}
